import { expect, test } from 'vitest'
import {
  type Caller,
  ConsoleScene,
  type SceneOptions,
} from '../../../test/support/fixtures/console-fixture.ts'

function play(story: (scene: ConsoleScene) => Promise<void>, options: SceneOptions = {}) {
  return ConsoleScene.play(story, {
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
  play(async scene => {
    expect(await scene.call('GET /subjects', {})).toMatchObject({ total: 0, isCurrent: true })
    await expect(scene.call('GET /subject', { subject: 'a' })).rejects.toMatchObject({
      error: 'SUBJECT_NOT_FOUND',
    })
    expect(await scene.call('POST /subject/check', proposal('a'))).toEqual({ reasons: [], total: 0 })
    expect(scene.cluster.brokers.get(1)!.context.cluster.metadata.findTopic('_schemas')).toBeUndefined()
  }))

test('an incompatible schema is refused with its reasons, until the subject has another level', () =>
  play(async scene => {
    const subject = 'orders-value'
    const register = () => scene.call('POST /subject/versions', proposal(subject, [NOTE]))
    const levelOf = async () => (await scene.call('GET /subject', { subject })).settings.level
    await scene.call('POST /subject/versions', proposal(subject))
    await expect(register()).rejects.toMatchObject({ status: 409, error: 'INCOMPATIBLE_SCHEMA' })
    expect((await scene.call('POST /subject/check', proposal(subject, [NOTE]))).reasons).toEqual([
      {
        version: 1,
        advice: expect.stringContaining('note'),
        kind: 'READER_FIELD_MISSING_DEFAULT_VALUE',
        place: '/fields/0',
      },
    ])
    await scene.call('PUT /subject/settings', { subject, level: 'NONE' })
    expect(await levelOf()).toEqual({ value: 'NONE', isInherited: false })
    expect(await register()).toEqual({ id: 2 })
    await scene.call('PUT /subject/settings', { level: 'FULL' })
    await scene.call('PUT /subject/settings', { subject, level: null, mode: 'READONLY' })
    expect(await levelOf()).toEqual({ value: 'FULL', isInherited: true })
    await expect(scene.call('DELETE /subject', { subject })).rejects.toMatchObject({ error: 'NOT_PERMITTED' })
  }))

test('subjects with any name are paged, and deleted first softly, then permanently', () =>
  play(async scene => {
    const names = ['..', '/', ':.test:a', '__proto__', 'a?permanent=true']
    for (const subject of names) await scene.call('POST /subject/versions', proposal(subject))
    expect(await namesOf(scene)).toEqual(names)
    expect(await namesOf(scene, { filter: 'A', skip: 1, limit: 1 })).toEqual(names.slice(-1))
    for (const subject of names) await scene.call('DELETE /subject', { subject })
    expect((await scene.call('GET /subjects', { deleted: true })).rows).toMatchObject(
      names.map(name => ({ name, summary: { version: 1 } })),
    )
    expect(await scene.call('GET /subject/version', { subject: '/', version: 1 })).toMatchObject({
      isDeleted: true,
    })
    for (const subject of names) await scene.call('DELETE /subject', { subject, isPermanent: true })
    expect(await namesOf(scene, { deleted: true })).toEqual([])
  }))

test('a user has the rights of the topics, and sees no referrer of another topic', () =>
  play(
    async scene => {
      const references = [{ name: 'Money', subject: 'money', version: 1 }]
      await scene.call('POST /subject/versions', proposal('money', [], 'Money'))
      await scene.call('POST /subject/versions', {
        ...proposal('secret-value', [{ name: 'sum', type: 'Money' }]),
        references,
      })
      const [ann, money] = [scene.as('ann'), { subject: 'money', version: 1 }]
      expect(await scene.call('GET /subject/version', { ...money, subject: 'secret-value' })).toMatchObject({
        references,
      })
      expect((await scene.call('GET /subject/version', money)).referrers).toEqual([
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
    async scene => {
      const refusal = { status: 403, message: expect.stringContaining('loggerhead.schemas.listeners') }
      await expect(namesOf(scene)).rejects.toMatchObject(refusal)
      await expect(scene.call('POST /subject/versions', proposal('a'))).rejects.toMatchObject(refusal)
    },
    { settings: { 'loggerhead.schemas.listeners': '' } },
  ))

test('without a majority, a broker shows the schemas that it has, and says so', () =>
  play(
    async scene => {
      await scene.on(2).call('POST /subject/versions', proposal('orders-value'))
      await scene.cluster.pause(500)
      for (const nodeId of [2, 3]) scene.cluster.hosts.get(nodeId)!.cutPower()
      await scene.cluster.pause(5_000)
      expect(await scene.call('GET /subjects', {})).toMatchObject({
        rows: [{ name: 'orders-value', summary: { id: 1 } }],
        isCurrent: false,
      })
    },
    { brokers: 3 },
  ))
