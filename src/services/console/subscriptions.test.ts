import { expect, test } from 'vitest'
import { BusFixture } from '../../../test/support/fixtures/bus-fixture.ts'
import { ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'

const billing = { name: 'billing', topics: ['orders'], sink: 'http://93.184.216.34/hook' }

test('a subscription runs as its creator, who sees its secret only once and cannot replace it by mistake', () =>
  BusFixture.play(
    async ({ console }) => {
      await console.createTopic('orders')
      const ann = console.as('ann')
      expect((await ann.call('POST /subscriptions', billing)).secret).toMatch(/^whsec_/)
      await expect(ann.call('POST /subscriptions', billing)).rejects.toThrow('already exists')
      const { name } = billing
      const later = [
        await ann.call('GET /subscription', { name }),
        await ann.call('GET /subscriptions', {}),
        await ann.call('POST /subscription/action', { name, action: 'pause' }),
      ]
      expect(later).toMatchObject([{ user: 'ann' }, { total: 1 }, { status: { state: 'paused' } }])
      expect(JSON.stringify(later)).not.toContain('whsec_')
    },
    { users: { ann: ['READ TOPIC orders', 'READ GROUP push.billing', 'ALL TOPIC dlq.billing'] } },
  ))

test('the console is no way into a bus that is off', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await expect(fixture.call('POST /subscriptions', billing)).rejects.toThrow(
      'loggerhead.events.enable=true',
    )
  }))
