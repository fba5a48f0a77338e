/** Drawn mutants that change no result, by name, and why. */
export const EQUIVALENT: Readonly<Record<string, string>> = {}
