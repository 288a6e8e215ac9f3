/** Relates tests to their subtests, which are named `TEST/SUBTEST`. */

/** Returns whether `name` is `test` itself or one of its subtests. */
export const isWithin = (name: string, test: string) => name === test || name.startsWith(`${test}/`)

export const topLevelOf = (name: string) => name.split('/')[0]!
