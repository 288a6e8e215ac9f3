/**
 * Divides a list of tests into the three slices of the rotation. `.ci/run` runs the slice that the hash of
 * the commit picks.
 *
 * Invariant: each test is in exactly one slice, unless it always runs. No list names the slice of a test, so
 * a new test cannot be forgotten.
 */
const SLICES = 3

/**
 * Returns the tests that run in a slice, and those that it leaves out. `slice` is the value of the option
 * `--slice`: "1", "2" or "3". Without it, all tests run.
 */
export function rotate(
  names: readonly string[],
  slice: string | undefined,
  isAlwaysRun: (name: string) => boolean,
): { chosen: string[]; leftOut: string[] } {
  if (slice === undefined) return { chosen: [...names], leftOut: [] }
  const index = Number(slice) - 1
  if (!(Number.isInteger(index) && index >= 0 && index < SLICES))
    throw new Error(`--slice is "${slice}", but it must be a number from 1 to ${SLICES}`)
  const leftOut = names.filter(name => !isAlwaysRun(name)).filter((_, at) => at % SLICES !== index)
  return { chosen: names.filter(name => !leftOut.includes(name)), leftOut }
}

/** Prints what a run has left out. `.ci/run` repeats these lines at its end. */
export function printLeftOut(reason: string, names: readonly string[]): void {
  if (names.length > 0) console.log(`LEFT OUT: ${reason}: ${names.join(', ')}`)
}
