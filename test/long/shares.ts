/**
 * The tests that `.ci/run` leaves to `npm run test:long`: further rows of large tables, and long variants of a story. Another test of
 * each subject stays. Each test runs in exactly one of the two, and `npm run test:only` runs all.
 */

export type Share = 'ci' | 'long'

/** By file: patterns of the tests' full names. A pattern that matches no test fails the run. */
const LONG_ROWS: Readonly<Record<string, readonly RegExp[]>> = {
  'search/programs/model': [/seed ([23]\d|40):/],
  'stories/backup/restore-absent': [/collected never/],
  'stories/fleet/deploys': [
    /^the same (twice|with a size)/,
    /^a surge deploy of five/,
    /^five pods with a leader and a lock, (a rolling restart with fixed ids|a surge with a size)/,
    /^twelve processes/,
  ],
  'stories/fleet/lost-majority': [
    /^two named members of three are given up, with \{\}/,
    /^a fleet of three with \{"size"/,
  ],
  'stories/fleet/only-copies': [
    /name replicas, (four with|three without) a size/,
    /^a fleet of (two|three on disks) loses/,
    /with a spare: true/,
    /crashes (100|800) ms into/,
  ],
  'stories/fleet/replaced': [/told to stop (22000|60000) ms/, /^[bc] has lost its directory/],
  'stories/fleet/resting': [/is replaced, with \{"r":1,"w":1,/, /^a rolling restart of five with \{"r"/],
  'stories/levels/sessions': [
    /^a key that the session has (updated|set and read)/,
    /^a stop and a late successor/,
    /^a crash takes no/,
  ],
  'stories/levels/settings': [/^n: 4 in a fleet of three/],
  'stories/links/copies': [/^100 Mbit\/s, \{"cause":"(lost disk|absence)"/, /"valueBytes":1000000/],
  'stories/links/distance': [/^a round trip of 600 ms/],
  'stories/maps/updates': [
    /^carts that were (expired|deleted, in a map)/,
    /under updates, \{("roundTripMs":300,"isFleet"|"isFleet":true,|\})/,
  ],
  'stories/repair/growth': [/two deploys without volumes/],
  'stories/repair/returns': [/behind a cut, \{"/, /with 20 MB of its own/],
  'unit/tools/sim/seeds': [/block [234]:/],

  'real/bench/command': [/^the grids in docs/],
  'real/bench/matrix': [/^cells (grid-2x3|level-local-each) in a partition/],
  'real/cli/commands': [
    /set with a dash and the input (undefined|""|"two)/,
    /exit code 2 for \["(?!get)/,
    /^registers what is for other keyspaces/,
    /^delete with a prefix/,
    /^keys (not found|--cluster-id|a value that would lose)/,
    /^help -h/,
  ],
  'real/cli/predict': [/--published prints/, /--trials 1000000/],
  'real/cli/quorums': [/too large to list/],
  'real/cli/sim': [/several processes find/],
  'real/cli/start': [/the sources, and when it is killed/, /a debugger holds/],
  'real/docs': [/'docs\/guide\/testing\.md': they run/],
  'real/examples/box-office': [/^at 390 px/],
  'real/examples/service': [/^alone, then three processes/],
  'real/examples/stories': [/^example: tested-service/],
  'real/explorer/levers': [/^the first replicas can all be removed/, /^a replica whose machine is lost/],
  'real/process/addresses': [/^a cluster that moves replica by replica/],
  'real/process/away': [/siblings (cut off|five replicas)/, /lww (killed|cut off)/],
  'real/process/fleet-upgrade': [/on its volumes/, /by surge:/],
  'real/process/lost-state': [/^a disk that is lost, and one that is replaced/],
  'real/process/outage': [/^a partition of five/],
  'real/process/release': [
    /^data directories of 0\.[2-5]\.0/,
    /new or of 0\.[12]\.0/,
    /opened whole by 0\.[45]\.0/,
    /^backups of (0\.[3-5]\.0|'this')/,
    /^processes of 0\.[123]\.0/,
  ],
  'real/process/serve': [/SIG(INT|HUP) under load/],
  'real/process/slow-links': [/^writes that use half/],
  'real/process/surroundings': [/through a new handle, after "await/],
  'real/process/upgrade': [/from 0\.5\.0/, /with few copies/],
  'real/runtime/fast-requests': [/on disk, (with room|of the only copy)/, /^changes that reserve a ballot.*on disk/],
  'real/runtime/storage/level-storage': [/always full: what every storage does any order/],
  'real/search': [/^the run of seed [13469]:/],
  'real/tools/explore-advice': [/^the recipes, in three processes at once a job/],
}

/** The patterns of a file, given by its whole path. */
export function longRowsOf(file: string): readonly RegExp[] | undefined {
  const [, name = ''] = /.*\/test\/(.*)\.test\.ts$/.exec(file.replaceAll('\\', '/')) ?? []
  return LONG_ROWS[name]
}

/** Matches the full names of a file's tests that belong to this share. `undefined` for a file that is not divided. */
export function patternOf(file: string, share: Share): RegExp | undefined {
  const long = longRowsOf(file)
    ?.map(({ source }) => source)
    .join('|')
  return long === undefined ? undefined : new RegExp(share === 'long' ? long : `^(?![^]*?(?:${long}))`)
}
