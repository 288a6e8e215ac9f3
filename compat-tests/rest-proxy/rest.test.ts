/**
 * Sends the same requests to the event bus that Confluent REST Proxy got when it was recorded, and compares
 * the responses and the stored records. With COMPAT_CLUSTER, the requests go to three brokers in turn, so
 * each one must serve the consumer instances of the others.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Bus, startBus } from '../events/servers.ts'
import { differenceOf, differences, expected } from './differences.ts'
import { readRecording } from './recording.ts'
import { scenarios } from './scenarios/all.ts'
import { Session } from './session.ts'
import { type Stage, stageOf } from './stage.ts'

const confluent = readRecording()

describe(`the event bus responds as Confluent REST Proxy ${confluent.version} does:`, () => {
  let bus: Bus
  let stage: Stage

  beforeAll(async () => {
    const settings = { 'loggerhead.schemas.listeners': 'http://127.0.0.1:0' }
    bus = await startBus(process.env.COMPAT_CLUSTER ? 3 : 1, { settings })
    stage = await stageOf(bus.urls, bus.brokers)
  })

  afterAll(() => bus?.remove())

  test.each(Object.entries(scenarios))('%s', async (title, play) => {
    expect(confluent.scenarios, 'record.ts records a new scenario').toHaveProperty([title])
    const session = new Session(stage)
    await play(session)
    expect(session.exchanges).toEqual(confluent.scenarios[title]!.map(expected))
  })
})

test('each listed difference is about a response in the recording', () => {
  const used = Object.values(confluent.scenarios).flat().map(differenceOf)
  expect(differences.filter(difference => !used.includes(difference))).toEqual([])
})
