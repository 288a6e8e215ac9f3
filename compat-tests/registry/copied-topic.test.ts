/** Starts the schema registry on a `_schemas` that Confluent Schema Registry has written. */
import { expect, onTestFinished, test } from 'vitest'
import { expected } from './differences.ts'
import { readRecording } from './recording.ts'
import { survey } from './scenarios/all.ts'
import { compacted, writeSchemasTopic } from './schemas-topic.ts'
import { startRegistry } from './servers.ts'

const confluent = readRecording()

test.each([
  ['as it was written', confluent.records],
  ['after compaction', compacted(confluent.records)],
])("Confluent's topic produces Confluent's answers, %s", async (_, records) => {
  const { brokers, urls, remove } = await startRegistry(1)
  onTestFinished(remove)
  await writeSchemasTopic(brokers[0]!, records)
  expect(await survey(urls[0]!)).toEqual(confluent.survey.map(expected))
})
