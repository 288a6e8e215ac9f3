/**
 * Hashes passwords at once while a simulation runs. A simulation does not wait for Node's thread pool, so on
 * a busy machine a SCRAM login would time out in virtual time, and a seed would not repeat its run.
 */
import crypto from 'node:crypto'

const { pbkdf2 } = crypto
const instant: typeof pbkdf2 = (password, salt, iterations, length, digest, done) =>
  done(null, crypto.pbkdf2Sync(password, salt, iterations, length, digest))
let simulations = 0

/** Returns the function that ends the replacement. */
export function useInstantPbkdf2(): () => void {
  if (simulations++ === 0) crypto.pbkdf2 = instant
  return () => {
    if (--simulations === 0) crypto.pbkdf2 = pbkdf2
  }
}
