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
const KEY_BYTES = 32

export function newWebhookSecret(random: Random): string {
  return PREFIX + random.bytes(KEY_BYTES).toString('base64')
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

/** Computes the value of `webhook-signature`. A sink accepts it if it knows one of the secrets. */
export class WebhookSigner {
  readonly #hmacs

  constructor(secrets: readonly string[], id: string, seconds: number) {
    this.#hmacs = secrets.map(secret =>
      crypto().createHmac('sha256', keyOf(secret)).update(`${id}.${seconds}.`),
    )
  }

  update(piece: Uint8Array): this {
    for (const hmac of this.#hmacs) hmac.update(piece)
    return this
  }

  digest(): string {
    return this.#hmacs.map(hmac => `v1,${hmac.digest('base64')}`).join(' ')
  }
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(PREFIX.length), 'base64')
}
