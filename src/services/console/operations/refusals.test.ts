import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { Metadata } from '../../../protocol/messages/metadata.ts'

const users = { ann: ['READ TOPIC pay*'], bob: [], auditor: ['DESCRIBE CLUSTER'] } as const
const DENY = { permission: 'DENY', principal: 'User:*', resourceType: 'TOPIC', name: 'payroll' } as const

/** Asks a broker for the metadata of topics, as a user. */
async function describe(
  fixture: ConsoleFixture,
  user: string,
  topics: { name: string | null; topicId?: string }[],
  nodeId = 1,
) {
  const client = await fixture.cluster.brokers
    .get(nodeId)!
    .clientFor({ user, host: '10.0.0.7' }, { clientId: 'test' })
  await client.ask(Metadata, { topics, allowAutoTopicCreation: false })
  await client.close()
  await fixture.cluster.pause(10)
}

test('a reader of rules sees the refusals of all brokers, with the rule that decided at the time', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.call('POST /acls', { ...DENY, operations: ['ALL'] })
      await fixture.cluster.pause(200)
      await describe(fixture, 'ann', [{ name: 'payroll' }], 2)
      await describe(fixture, 'ann', [{ name: 'payroll' }], 2)
      await describe(fixture, 'bob', [{ name: 'orders' }], 3)
      await fixture.call('DELETE /acls', { ...DENY, operation: 'ALL' })
      await fixture.cluster.pause(200)
      expect((await fixture.as('auditor').call('GET /refusals', {})).rows).toMatchObject([
        { nodeId: 3, user: 'bob', name: 'orders', verdict: { reason: 'no-rule' }, isAllowedNow: false },
        { nodeId: 2, user: 'ann', count: 2, verdict: { reason: 'deny', rule: DENY }, isAllowedNow: true },
      ])
    },
    { brokers: 3, users },
  ))

test('a user with few rights sees its own refusals, but no rule, and no name that it has not sent', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('secret')
      const { topicId } = await fixture.cluster.client.requireTopic('secret')
      await describe(fixture, 'bob', [{ name: 'orders' }])
      await describe(fixture, 'ann', [{ name: 'invoices' }])
      await describe(fixture, 'ann', [{ name: null, topicId }])
      const seenBy = async (user: string, filter = '') =>
        (await fixture.as(user).call('GET /refusals', { filter })).rows
      expect(await seenBy('ann')).toMatchObject([
        { name: null, verdict: null },
        { name: 'invoices', verdict: null },
      ])
      expect(await seenBy('ann', 'secr')).toEqual([])
      expect(await seenBy('auditor', 'secr')).toMatchObject([{ user: 'ann', name: 'secret' }])
    },
    { users },
  ))

test('a flood of refusals is bounded, and displaces none of another user', () =>
  ConsoleFixture.play(
    async fixture => {
      await describe(fixture, 'bob', [{ name: 'x'.repeat(30_000) }])
      await describe(
        fixture,
        'ann',
        Array.from({ length: 200 }, (_, index) => ({ name: `flood-${index}` })),
      )
      const { rows } = await fixture.call('GET /refusals', {})
      expect(rows).toHaveLength(51)
      expect(rows.at(-1)).toMatchObject({ user: 'bob', name: `${'x'.repeat(255)}…` })
    },
    { users },
  ))

test('only a reader of rules may ask about others and learns the reason, and asking is no refusal', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.call('POST /acls', { ...DENY, host: '10.1.0.0/16', operations: ['DESCRIBE'] })
      const ask = (asker: string, question: object) =>
        fixture.as(asker).call('GET /decision', {
          user: 'ann',
          operation: 'DESCRIBE',
          resourceType: 'TOPIC',
          name: 'payroll',
          ...question,
        })
      expect(await ask('auditor', {})).toMatchObject({
        isAllowed: true,
        verdict: { reason: 'allow', rule: { operation: 'READ', name: 'pay' } },
      })
      expect(await ask('auditor', { host: '10.1.2.3' })).toMatchObject({
        isAllowed: false,
        verdict: { reason: 'deny' },
      })
      expect((await ask('auditor', { user: 'admin' })).verdict).toEqual({ reason: 'super-user' })
      expect(await ask('ann', { operation: 'WRITE' })).toMatchObject({ isAllowed: false, verdict: null })
      await expect(ask('bob', {})).rejects.toMatchObject({ status: 403 })
      await expect(ask('ann', { host: '10.1.2.3' })).rejects.toMatchObject({ status: 403 })
      expect((await fixture.call('GET /refusals', {})).rows).toEqual([])
    },
    { users },
  ))
