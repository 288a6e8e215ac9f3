/** @module-tag system */
import { expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { type Caller, ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { Producer } from '../../../client/producer.ts'
import { deleteTopics, trimPartitions } from '../../../client/topics.ts'
import { createBroker } from '../../../index.ts'
import { work } from '../../../queue.ts'

const SENT = 'the dead letter was already sent back'
const inputOf = (topic: string, offsets: number[]) => ({
  topic,
  letters: offsets.map(offset => ({ partition: 0, offset })),
})
const sendBack = (caller: Caller, ...offsets: number[]) =>
  caller.call('POST /records/send-back', inputOf('letters', offsets))

async function writeLetters(fixture: ConsoleFixture, values: string): Promise<void> {
  const { client } = fixture.cluster
  await fixture.createTopic('letters')
  await client.refresh(['letters'])
  const producer = new Producer(client)
  const headers = [{ key: '__connect.errors.topic', value: 'orders' }]
  for (const value of values)
    await producer.send('letters', {
      key: null,
      value: Buffer.from(value),
      headers,
      timestamp: client.clock.wall(),
    })
  await producer.flush()
}

function play(story: (fixture: ConsoleFixture, sent: () => Promise<string>) => Promise<void>, options = {}) {
  return ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await writeLetters(fixture, 'abcdef')
    const sent = () => storedRecords(fixture.cluster.client, 'orders')
    await story(fixture, async () => (await sent()).map(({ value }) => value).join(''))
  }, options)
}

test('a dead letter is sent back once, whoever asks and whenever', () =>
  play(
    async (fixture, sent) => {
      await Promise.all([sendBack(fixture, 1, 3), sendBack(fixture, 1, 3)])
      expect(await sent()).toBe('bd')
      await fixture.cluster.pause(80_000)
      expect(await sendBack(fixture, 0, 1, 2, 3)).toEqual({
        sent: 2,
        unsent: [1, 3].map(offset => ({ partition: 0, offset, reason: SENT })),
      })
      await sendBack(fixture, 0, 1, 2, 3, 4)
      await deleteTopics(fixture.cluster.client, ['letters'])
      await writeLetters(fixture, 'x')
      await sendBack(fixture, 0)
      expect(await sent()).toBe('bdacex')
    },
    { settings: { 'offsets.retention.minutes': 1, 'offsets.retention.check.interval.ms': 5_000 } },
  ))

test('a dead letter stays if there is no room to note it, until older ones are deleted', () =>
  play(
    async (fixture, sent) => {
      const reason = expect.stringContaining('offset.metadata.max.bytes')
      expect(await sendBack(fixture, 0, 2, 4)).toMatchObject({ sent: 2, unsent: [{ offset: 4, reason }] })
      await trimPartitions(fixture.cluster.client, [{ topic: 'letters', partition: 0, offset: 1 }])
      await sendBack(fixture, 2, 4)
      expect(await sent()).toBe('ace')
    },
    { settings: { 'offset.metadata.max.bytes': 4 } },
  ))

test('a user who cannot note what was sent sends nothing, and learns why', () =>
  play(
    async (fixture, sent) => {
      const reason = expect.stringContaining('READ on the group letters.redrive.lock')
      expect([await sendBack(fixture.as('ann'), 0), await sent()]).toMatchObject([
        { unsent: [{ reason }] },
        '',
      ])
    },
    { users: { ann: ['READ TOPIC letters', 'WRITE TOPIC orders'] } },
  ))

test('the console and group redrive skip the dead letters that the other has sent', async () => {
  await using broker = await createBroker({ topics: ['mails'], console: true })
  await broker.produce('mails', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], onError() {} }
  const worker = await work(options, job => job.reject())
  const letters = (await broker.waitForRecords('dlq.mailer', 3)).map(({ value }) => value)
  await worker.close()
  const sendBack = async (...offsets: number[]) => {
    const response = await fetch(new URL('/api/v1/records/send-back', broker.consoleUrl), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(inputOf('dlq.mailer', offsets)),
    })
    return response.json()
  }
  expect(await sendBack(1)).toEqual({ sent: 1, unsent: [] })
  expect(await runCommand(['group', 'redrive', 'mailer', '-b', broker.address])).toMatchObject({ code: 0 })
  expect(await sendBack(0, 1, 2)).toMatchObject({ sent: 0 })
  const again = await broker.records('mails', { from: 3 })
  expect(again.map(({ value }) => value)).toEqual([letters[1], letters[0], letters[2]])
})
