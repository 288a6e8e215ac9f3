import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { newWebhookSecret, WebhookSigner } from './signature.ts'
import { sinkRequestOf, validateSinkHeaders } from './sink-request.ts'

const DATA = '{"n":9223372036854775807}'
const EVENT = {
  attributes: new Map(Object.entries({ specversion: '1.0', id: '1', source: '/a', type: 'b ü' })),
  data: Buffer.from(DATA),
}

test.each([
  [
    'structured',
    `{"specversion":"1.0","id":"1","source":"/a","type":"b ü","data":${DATA}}`,
    ['application/cloudevents+json; charset=utf-8', undefined],
  ],
  ['binary', DATA, ['application/json', 'b%20%C3%BC']],
  ['raw', DATA, ['application/json', undefined]],
] as const)(
  'the format %s has its own body, and the signature covers that',
  async (format, text, [type, ceType]) => {
    const secrets = [newWebhookSecret(new SeededRandom(1))]
    const target = { sink: new URL('http://a'), format, headers: { authorization: 'x' }, secrets }
    const request = await sinkRequestOf(target, 'msg_1', EVENT, 5_999, { pause: () => undefined })
    const headers = Object.fromEntries(request.headers)
    expect([String(request.body), headers['ce-type']]).toEqual([text, ceType])
    expect(headers).toMatchObject({
      authorization: 'x',
      'content-type': type,
      'webhook-id': 'msg_1',
      'webhook-timestamp': '5',
      'webhook-signature': new WebhookSigner(secrets, 'msg_1', 5).update(Buffer.from(text)).digest(),
    })
  },
)

test('a subscription has no headers that change where a request goes, where it ends or what it says', () => {
  expect(validateSinkHeaders({ Authorization: 'Bearer x', 'User-Agent': 'billing' })).toBeUndefined()
  for (const name of 'Host Connection transfer-encoding content-length ce-id loggerhead-webhook'.split(' '))
    expect(validateSinkHeaders({ [name]: 'x' })).toBe(`only the broker may set the header "${name}"`)
  expect(validateSinkHeaders({ a: 'secret\r\nb: c' })).toMatch(/^the header "a" may contain only printable/)
  expect(validateSinkHeaders({ 'a b': 'c' })).toBe('"a b" is not a valid header name')
  expect(validateSinkHeaders({ a: 'x'.repeat(9_000) })).toMatch('at most 32 headers')
})
