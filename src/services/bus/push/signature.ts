/**
 * Signs webhooks as https://www.standardwebhooks.com specifies:
 *
 *     secret              whsec_ + base64(key)
 *     webhook-signature   v1, + base64(HMAC-SHA256(key, id . seconds . body)), once for each secret
 *
 * Invariant: an id has no dot. Otherwise, two different requests could have the same signed text.
 */
import type { Random } from '../../../base/random.ts'
import { crypto, fingerprint } from '../../../security/hashes.ts'

const PREFIX = 'whsec_'
const KEY_BYTES = { min: 24, usual: 32, max: 64 }

export function newSecret(random: Random): string {
  return PREFIX + random.bytes(KEY_BYTES.usual).toString('base64')
}

/** Returns whether a text is `whsec_` and 24 to 64 bytes in base64. */
export function isSecret(text: string): boolean {
  const key = keyOf(text)
  return (
    text === PREFIX + key.toString('base64') && key.length >= KEY_BYTES.min && key.length <= KEY_BYTES.max
  )
}

/** Returns the id by which a sink recognizes an event that it gets again. Every broker finds the same one. */
export function webhookIdOf(
  subscription: string,
  topicId: string,
  partition: number,
  offset: number,
): string {
  return `msg_${fingerprint('sha256', `${topicId} ${partition} ${offset} ${subscription}`).slice(0, 32)}`
}

/** Returns the value of `webhook-signature`. A sink accepts it if it knows one of the secrets. */
export function signatureOf(
  secrets: readonly string[],
  id: string,
  seconds: number,
  body: Uint8Array,
): string {
  const sign = (key: Buffer) => crypto().createHmac('sha256', key).update(`${id}.${seconds}.`).update(body)
  return secrets.map(secret => `v1,${sign(keyOf(secret)).digest('base64')}`).join(' ')
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(PREFIX.length), 'base64')
}
