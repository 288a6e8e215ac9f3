import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { newWebhookSecret, WebhookSigner, webhookIdOf } from './signature.ts'

test('the signature is the one in the test vector of Standard Webhooks, once for each secret', () => {
  const secret = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw'
  const body = Buffer.from('{"test": 2432232314}')
  const expected = 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE='
  expect(
    new WebhookSigner([secret, secret], 'msg_p5jXN8AQM9LWM0D4loKWxJek', 1_614_265_330).update(body).digest(),
  ).toBe(`${expected} ${expected}`)
})

test('a secret is whsec_ and 32 bytes in base64', () => {
  expect(newWebhookSecret(new SeededRandom(1))).toMatch(/^whsec_[A-Za-z0-9+/]{43}=$/)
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
