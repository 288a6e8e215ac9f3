/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import {
  type Caller,
  ConsoleFixture,
  type ConsoleFixtureOptions,
} from '../../../test/support/fixtures/console-fixture.ts'

function play(story: (fixture: ConsoleFixture) => Promise<void>, options: ConsoleFixtureOptions = {}) {
  return ConsoleFixture.play(story, {
    settings: { 'loggerhead.schemas.listeners': 'http://:8081' },
    ...options,
  })
}

function proposal(subject: string, fields: object[] = [], name = 'Order') {
  return { subject, schemaType: 'AVRO', schema: JSON.stringify({ type: 'record', name, fields }) } as const
}

const NOTE = { name: 'note', type: 'string' }
const namesOf = async (caller: Caller, input = {}) =>
  (await caller.call('GET /subjects', input)).rows.map(({ name }) => name)

test('looking and checking create no topic', () =>
  play(async fixture => {
    expect(await fixture.call('GET /subjects', {})).toMatchObject({ total: 0, isCurrent: true })
    await expect(fixture.call('GET /subject', { subject: 'a' })).rejects.toMatchObject({
      error: 'SUBJECT_NOT_FOUND',
    })
    expect(await fixture.call('POST /subject/check', proposal('a'))).toEqual({ reasons: [], total: 0 })
    expect(fixture.cluster.brokers.get(1)!.context.cluster.metadata.findTopic('_schemas')).toBeUndefined()
  }))

test('an incompatible schema is refused with its reasons, until the subject has another level', () =>
  play(async fixture => {
    const subject = 'orders-value'
    const register = () => fixture.call('POST /subject/versions', proposal(subject, [NOTE]))
    const levelOf = async () => (await fixture.call('GET /subject', { subject })).settings.level
    await fixture.call('POST /subject/versions', proposal(subject))
    await expect(register()).rejects.toMatchObject({ status: 409, error: 'INCOMPATIBLE_SCHEMA' })
    expect((await fixture.call('POST /subject/check', proposal(subject, [NOTE]))).reasons).toEqual([
      {
        version: 1,
        advice: expect.stringContaining('note'),
        kind: 'READER_FIELD_MISSING_DEFAULT_VALUE',
        place: '/fields/0',
      },
    ])
    await fixture.call('PUT /subject/settings', { subject, level: 'NONE' })
    expect(await levelOf()).toEqual({ value: 'NONE', isInherited: false })
    expect(await register()).toEqual({ id: 2 })
    await fixture.call('PUT /subject/settings', { level: 'FULL' })
    await fixture.call('PUT /subject/settings', { subject, level: null, mode: 'READONLY' })
    expect(await levelOf()).toEqual({ value: 'FULL', isInherited: true })
    await expect(fixture.call('DELETE /subject', { subject })).rejects.toMatchObject({
      error: 'NOT_PERMITTED',
    })
  }))

test('a subject does not lose its other settings with its level', () =>
  play(async fixture => {
    const subject = 'orders-value'
    const registry = fixture.cluster.portOf(1, 8081)
    await registry.fetch(`PUT /config/${subject}`, JSON.stringify({ compatibility: 'FULL', normalize: true }))
    await expect(fixture.call('PUT /subject/settings', { subject, level: null })).rejects.toMatchObject({
      status: 409,
      message: expect.stringContaining('normalize'),
    })
    const { body } = await registry.fetch(`GET /config/${subject}`)
    expect(JSON.parse(String(body))).toEqual({ compatibilityLevel: 'FULL', normalize: true })
  }))

test('subjects with any name are paged, and deleted first softly, then permanently', () =>
  play(async fixture => {
    const names = ['..', '/', ':.test:a', '__proto__', 'a?permanent=true']
    for (const subject of names) await fixture.call('POST /subject/versions', proposal(subject))
    expect(await namesOf(fixture)).toEqual(names)
    expect(await namesOf(fixture, { filter: 'A', skip: 1, limit: 1 })).toEqual(names.slice(-1))
    for (const subject of names) await fixture.call('DELETE /subject', { subject })
    expect((await fixture.call('GET /subjects', { deleted: true })).rows).toMatchObject(
      names.map(name => ({ name, summary: { version: 1 } })),
    )
    expect(await fixture.call('GET /subject/version', { subject: '/', version: 1 })).toMatchObject({
      isDeleted: true,
    })
    for (const subject of names) await fixture.call('DELETE /subject', { subject, isPermanent: true })
    expect(await namesOf(fixture, { deleted: true })).toEqual([])
  }))

test('a user has the rights of the topics, and sees no referrer of another topic', () =>
  play(
    async fixture => {
      const references = [{ name: 'Money', subject: 'money', version: 1 }]
      await fixture.call('POST /subject/versions', proposal('money', [], 'Money'))
      await fixture.call('POST /subject/versions', {
        ...proposal('secret-value', [{ name: 'sum', type: 'Money' }]),
        references,
      })
      const [ann, money] = [fixture.as('ann'), { subject: 'money', version: 1 }]
      expect(await fixture.call('GET /subject/version', { ...money, subject: 'secret-value' })).toMatchObject(
        {
          references,
        },
      )
      expect((await fixture.call('GET /subject/version', money)).referrers).toEqual([
        { ...money, subject: 'secret-value' },
      ])
      expect((await ann.call('GET /subject/version', money)).referrers).toEqual([])
      expect(await namesOf(ann)).toEqual(['money'])
      for (const [route, input] of [
        ['GET /subject', { subject: 'secret-value' }],
        ['GET /subject/version', { subject: 'secret-value', version: 1 }],
        ['POST /subject/check', proposal('secret-value')],
        ['POST /subject/versions', proposal('money')],
        ['PUT /subject/settings', { subject: 'money', level: 'NONE' }],
        ['PUT /subject/settings', { mode: 'READONLY' }],
        ['DELETE /subject', { subject: 'money' }],
      ] as const)
        expect(String((await ann.fetch(route, input)).body), route).toMatch('the user ann needs')
    },
    { users: { ann: ['DESCRIBE TOPIC money'] } },
  ))

test("a caller who cannot reach the registry's port is refused, and is told the setting", () =>
  play(
    async fixture => {
      const refusal = { status: 403, message: expect.stringContaining('loggerhead.schemas.enable=true') }
      await expect(namesOf(fixture)).rejects.toMatchObject(refusal)
      await expect(fixture.call('POST /subject/versions', proposal('a'))).rejects.toMatchObject(refusal)
    },
    { settings: { 'loggerhead.schemas.listeners': '' } },
  ))

test('without a majority, a broker shows the schemas that it has, and says so', () =>
  play(
    async fixture => {
      await fixture.on(2).call('POST /subject/versions', proposal('orders-value'))
      await fixture.cluster.pause(500)
      for (const nodeId of [2, 3]) fixture.cluster.hosts.get(nodeId)!.cutPower()
      await fixture.cluster.pause(5_000)
      expect(await fixture.call('GET /subjects', {})).toMatchObject({
        rows: [{ name: 'orders-value', summary: { id: 1 } }],
        isCurrent: false,
      })
    },
    { brokers: 3 },
  ))
