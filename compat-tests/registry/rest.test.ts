/**
 * Sends the same requests to the schema registry that Confluent Schema Registry got when it was recorded,
 * and compares the answers and the records in `_schemas`. With COMPAT_CLUSTER, the requests go to three
 * brokers in turn, so each one must know at once what another one has answered.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { leaderOf } from '../../test/support/harness/kraft-cluster.ts'
import { comparableRecords, differenceOf, differences, expected } from './differences.ts'
import { readRecording } from './recording.ts'
import { playAll, scenarios, survey } from './scenarios/all.ts'
import { readSchemasTopic } from './schemas-topic.ts'
import { type Registry, startRegistry } from './servers.ts'
import type { Exchange } from './session.ts'

const confluent = readRecording()

describe(`the schema registry answers as Confluent ${confluent.version} does:`, () => {
  let registry: Registry
  let played: Record<string, Exchange[]>

  beforeAll(async () => {
    registry = await startRegistry(process.env.COMPAT_CLUSTER ? 3 : 1)
    played = await playAll(registry.urls)
  })

  afterAll(() => registry?.remove())

  test.each(Object.keys(scenarios))('%s', title => {
    expect(confluent.scenarios, 'record.ts records a new scenario').toHaveProperty([title])
    expect(played[title]).toEqual(confluent.scenarios[title]!.map(expected))
  })

  test('holds the same in the end', async () => {
    expect(await survey(registry.urls.at(-1)!)).toEqual(confluent.survey.map(expected))
  })

  test('has written the same records, byte for byte', async () => {
    const records = await readSchemasTopic(await leaderOf(registry.brokers[0]!, '_schemas'))
    expect(comparableRecords(records)).toEqual(comparableRecords(confluent.records))
  })
})

test('each listed difference is about an answer in the recording', () => {
  const used = [...Object.values(confluent.scenarios).flat(), ...confluent.survey].map(differenceOf)
  expect(differences.filter(difference => !used.includes(difference))).toEqual([])
})
