/** How many examples a test tries: few in `npm test`, and all in `npm run test:long` or with `TEST_EFFORT=long`. */
export function effort<Amount>(amounts: { readonly quick: Amount; readonly long: Amount }): Amount {
  return process.env['TEST_EFFORT'] === 'long' ? amounts.long : amounts.quick
}

/** The options of a test that searches for seconds, beside quicker ones of the same subject. `npm test` runs it only with `TEST_SEARCH=1`. */
export const SEARCH = { tags: ['search'] }
