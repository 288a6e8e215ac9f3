import { expect, test } from 'vitest'
import { SeededRandom } from '../../../base/random.ts'
import { isWebhookSecret, newWebhookSecret, WebhookSigner, webhookIdOf } from './signature.ts'

test('the signature is the one in the test vector of Standard Webhooks, once for each secret', () => {
  const secret = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw'
  const body = Buffer.from('{"test": 2432232314}')
  const expected = 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE='
  expect(
    new WebhookSigner([secret, secret], 'msg_p5jXN8AQM9LWM0D4loKWxJek', 1_614_265_330).update(body).digest(),
  ).toBe(`${expected} ${expected}`)
})

test('a secret is whsec_ and 24 to 64 bytes in base64', () => {
  const of = (bytes: number) => `whsec_${Buffer.alloc(bytes).toString('base64')}`
  expect([newWebhookSecret(new SeededRandom(1)), of(24), of(64)].every(isWebhookSecret)).toBe(true)
  expect([of(23), of(65), `${of(24)}!`, of(30).slice(6)].some(isWebhookSecret)).toBe(false)
})

test('an id has no dot, and differs for each subscription, topic, partition and offset', () => {
  const ids = [
    webhookIdOf('a.b', 't', 1, 11),
    webhookIdOf('a.c', 't', 1, 11),
    webhookIdOf('a.b', 'u', 1, 11),
    webhookIdOf('a.b', 't', 11, 1),
    webhookIdOf('a.b', 't', 1, 12),
  ]
  expect(new Set(ids).size).toBe(5)
  for (const id of ids) expect(id).toMatch(/^\w+$/)
})
