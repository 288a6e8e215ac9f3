/** @module-tag system */
import { expect, test } from 'vitest'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { BILLING, PushFixture } from '../../../../test/support/fixtures/push-fixture.ts'

test('a sink that repeats its URL in a response does not reveal it to viewers, or in dead letters', () =>
  PushFixture.play(
    async fixture => {
      const path = '/services/sesame?token=sesame'
      let status = 400
      fixture.respond = () => ({ status, body: `Cannot POST ${path}` })
      await fixture.put({ sink: new URL(fixture.sink.url).origin + path })
      await fixture.publish('refused', { thenMs: 2_000 })
      status = 404
      await fixture.publish('a b c d e f g h i j k')
      const { json } = await fixture.bus.as('eve').fetch(`GET ${BILLING}`)
      expect(json.status.reason).toBe('the sink is failing: status 404: Cannot POST /…?…')
      const [letter] = await storedRecords(fixture.cluster.client, 'dlq.billing')
      expect(letter!.headers['__dlq.errors.message']).toBe('status 400: Cannot POST /…?…')
    },
    { users: { eve: ['DESCRIBE GROUP push.billing'] } },
  ))
