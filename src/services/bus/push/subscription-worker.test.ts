import { expect, test } from 'vitest'
import { BILLING, PushFixture, SUBSCRIPTIONS } from '../../../../test/support/fixtures/push-fixture.ts'

const users = {
  ann: ['READ GROUP push.billing', 'READ TOPIC orders'],
  eve: ['DESCRIBE GROUP push.billing'],
} as const

test('only a user who may change a subscription sees the path of its sink, which may be a secret', () =>
  PushFixture.play(
    async fixture => {
      const { origin } = new URL(fixture.sink.url)
      const sink = `${origin}/hooks/sesame?token=sesame`
      await fixture.put({ sink })
      const sinksFor = async (user: string) => [
        (await fixture.bus.as(user).fetch(`GET ${BILLING}`)).json.sink,
        (await fixture.bus.as(user).fetch(`GET ${SUBSCRIPTIONS}`)).json.subscriptions[0].sink,
      ]
      expect(await sinksFor('ann')).toEqual([sink, sink])
      expect(await sinksFor('eve')).toEqual([origin, origin])
    },
    { users },
  ))
