/**
 * Lets scrypt, and the signatures and hashes of `jose`, finish at once until the test ends.
 *
 * They run in Node's thread pool, for which a simulation does not wait. Minutes of virtual time would pass
 * meanwhile, and a seed would not repeat its run. scrypt also gets its lowest cost here.
 */
import crypto, { KeyObject, type webcrypto } from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished } from 'vitest'

type Done = (error: null, key: Buffer) => void

export function useInstantCrypto(): void {
  const { scrypt } = crypto
  const { toCryptoKey } = KeyObject.prototype
  const { subtle } = globalThis.crypto
  const cheap = (passphrase: string, salt: Buffer, length: number, _cost: object, done: Done) =>
    done(null, crypto.scryptSync(passphrase, salt, length, { N: 2 }))
  const instant = {
    digest: async (name: string, bytes: Uint8Array) => crypto.hash(name.replace('-', ''), bytes, 'buffer'),
    sign: async (_algorithm: object, key: webcrypto.CryptoKey, bytes: Uint8Array) =>
      crypto.sign('sha256', bytes, { key: KeyObject.from(key), dsaEncoding: 'ieee-p1363' }),
  }
  // Node warns if it must read a key that is not extractable.
  KeyObject.prototype.toCryptoKey = function (algorithm, _isExtractable, usages) {
    return toCryptoKey.call(this, algorithm, true, usages)
  }
  Object.assign(subtle, instant)
  Object.assign(crypto, { scrypt: cheap })
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const name of Object.keys(instant)) Reflect.deleteProperty(subtle, name)
    Object.assign(KeyObject.prototype, { toCryptoKey })
    Object.assign(crypto, { scrypt })
    syncBuiltinESMExports()
  })
}
