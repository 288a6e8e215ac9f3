/** @module-tag system */
import { expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { createBroker } from '../index.ts'

test('topics of the command line and of the embedded API keep old records for a share group', async () => {
  await using broker = await createBroker({ topics: ['declared'] })
  const run = async (line: string) => {
    const { code, notes } = await runCommand(`${line} -b ${broker.address}`.split(' '))
    expect(code, notes.join()).toBe(0)
  }
  await run('topic create typed')
  await run('produce produced --allow-auto-topic-creation')
  await broker.createTopic('called')
  for (const topic of ['declared', 'typed', 'produced', 'called', 'used']) {
    await broker.produce(topic, [
      { value: 'finished', timestamp: 1 },
      { value: 'waiting', timestamp: 1 },
    ])
    await run(`group seek workers --share --topics ${topic} --to 1`)
    await broker.applyRetention(topic)
    expect(await broker.records(topic), topic).toMatchObject([{ value: 'waiting' }])
  }
})

test("a topic of kafka-topics keeps Kafka's retention", async () => {
  await using broker = await createBroker()
  await runCommand(
    `kafka-tool kafka-topics --create --topic t --bootstrap-server ${broker.address}`.split(' '),
  )
  await broker.produce('t', { value: 'waiting', timestamp: 1 })
  const { code } = await runCommand(`group seek g --share --topics t --to 0 -b ${broker.address}`.split(' '))
  await broker.applyRetention('t')
  expect([code, await broker.records('t')]).toEqual([0, []])
})
