name: long

on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: '24'
      - id: list
        run: |
          node --input-type=module >> "$GITHUB_OUTPUT" <<'SCRIPT'
          import { PARTS } from './test/long/parts.ts'
          console.log(`names=${JSON.stringify(Object.keys(PARTS))}`)
          SCRIPT

  long:
    name: ${{ matrix.part }}
    needs: parts
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    steps:
      - uses: actions/checkout@v6
        with:
          # One part needs the commit of the previous release.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: '24'
      - run: .ci/install-tools
      - run: npm ci
      - run: npm run test:long -- --part ${{ matrix.part }}
