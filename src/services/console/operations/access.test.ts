import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'

const ORDERS = { principal: 'User:ann', resourceType: 'TOPIC', name: 'orders' } as const

test('a user is created once, is listed without secrets, and is deleted', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.call('POST /users', { name: '__proto__', password: 'first' })
    const again = { name: '__proto__', password: 'second' }
    await expect(fixture.call('POST /users', again)).rejects.toMatchObject({ status: 409 })
    expect((await fixture.call('GET /users', {})).rows).toEqual([
      { name: '__proto__', mechanisms: ['SCRAM-SHA-256', 'SCRAM-SHA-512'] },
    ])
    await fixture.call('DELETE /users', { name: '__proto__' })
    await expect(fixture.call('DELETE /users', { name: '__proto__' })).rejects.toMatchObject({ status: 404 })
    expect(await fixture.call('GET /acls', {})).toEqual({ rows: [], total: 0, hasAuthorizer: false })
  }))

test('a deletion removes exactly one rule, and a reader of rules changes none', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.call('POST /acls', { ...ORDERS, operations: ['READ', 'WRITE'] })
      await fixture.call('POST /acls', { ...ORDERS, patternType: 'PREFIXED', operations: ['READ'] })
      const read = { ...ORDERS, operation: 'READ' } as const
      await expect(fixture.as('auditor').call('DELETE /acls', read)).rejects.toMatchObject({ status: 403 })
      expect(await fixture.fetch('DELETE /acls', { ...ORDERS, operation: 'ANY' })).toMatchObject({
        status: 400,
      })
      await fixture.call('DELETE /acls', read)
      const { rows } = await fixture.as('auditor').call('GET /acls', { filter: 'User:ann ' })
      expect(rows.map(one => `${one.patternType} ${one.operation}`).sort()).toEqual([
        'LITERAL WRITE',
        'PREFIXED READ',
      ])
      await expect(fixture.as('ann').call('GET /acls', {})).rejects.toMatchObject({ status: 403 })
    },
    { users: { ann: [], auditor: ['DESCRIBE CLUSTER'] } },
  ))

test('a quota is set and removed, and an unknown one is refused', () =>
  ConsoleFixture.play(async fixture => {
    const quota = {
      entity: [{ type: 'client-id' as const, name: null }],
      key: 'producer_byte_rate',
      value: 1_024,
    }
    await fixture.call('PUT /quotas', quota)
    expect((await fixture.call('GET /quotas', {})).rows).toEqual([quota])
    await expect(fixture.call('PUT /quotas', { ...quota, key: 'speed' })).rejects.toMatchObject({
      status: 400,
    })
    await fixture.call('PUT /quotas', { ...quota, value: null })
    expect((await fixture.call('GET /quotas', {})).total).toBe(0)
  }))
