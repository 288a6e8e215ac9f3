import { createDecipheriv, scryptSync } from 'node:crypto'
import { expect, test } from 'vitest'
import { useInstantCrypto } from '../../test/support/fakes/instant-crypto.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { KeySealer, PassphraseError } from './sealed-key.ts'

const random = new SeededRandom(1)
const sealerOf = (...passphrases: string[]) => new KeySealer(passphrases, random)

test('a sealed key has the documented format', { tags: ['system'] }, async () => {
  const { salt, passphraseId, ciphertext } = await sealerOf('cafe\u0301').seal('acme', 'the key')
  const cost = { N: 32_768, r: 8, p: 3, maxmem: 64 << 20 }
  const derived = scryptSync('caf\u00e9', Buffer.from(salt, 'base64'), 36, cost)
  const bytes = Buffer.from(ciphertext, 'base64')
  const cipher = createDecipheriv('aes-256-gcm', derived.subarray(0, 32), bytes.subarray(0, 12))
  cipher.setAAD(Buffer.from('acme')).setAuthTag(bytes.subarray(-16))
  expect(`${cipher.update(bytes.subarray(12, -16))}${cipher.final()}`).toBe('the key')
  expect(passphraseId).toBe(derived.toString('hex', 32))
})

test('an earlier passphrase still unseals, and an unknown one is named by its id', async () => {
  useInstantCrypto()
  const sealed = await sealerOf('old').seal('acme', 'the key')
  const changed = sealerOf('new', 'old')
  expect([await changed.unseal('acme', sealed), await changed.isCurrent(sealed)]).toEqual(['the key', false])
  const again = await changed.seal('acme', 'the key')
  expect([again.salt, await changed.isCurrent(again)]).toEqual([sealed.salt, true])
  await expect(sealerOf('old').unseal('acme', again)).rejects.toEqual(new PassphraseError(again.passphraseId))
})

test('a key that is moved to another record, altered or cut is refused as damaged', async () => {
  useInstantCrypto()
  const sealer = sealerOf('passphrase')
  const sealed = await sealer.seal('acme', 'the key')
  await expect(sealer.unseal('authority', sealed)).rejects.toThrow('unable to authenticate')
  const bytes = Buffer.from(sealed.ciphertext, 'base64')
  for (const [at, byte] of bytes.entries()) {
    for (const spoilt of [Buffer.from(bytes.with(at, byte ^ 1)), bytes.subarray(0, at)]) {
      const unsealed = sealer.unseal('acme', { ...sealed, ciphertext: spoilt.toString('base64') })
      await expect(unsealed).rejects.not.toBeInstanceOf(PassphraseError)
    }
  }
})

test('no two keys share a nonce', async () => {
  useInstantCrypto()
  const sealer = sealerOf('passphrase')
  const [one, other] = [await sealer.seal('acme', 'the key'), await sealer.seal('acme', 'the key')]
  expect(one.ciphertext.slice(0, 16)).not.toBe(other.ciphertext.slice(0, 16))
})
