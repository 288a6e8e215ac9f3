import { expect, test } from 'vitest'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { PeerEventLog, START_PATIENCE_MS } from './peer-event-log.ts'

const address = { host: 'kafka-2', port: 9093 }

function start() {
  const clock = new ManualClock()
  const { lines, logger } = loggedLines()
  const events = new PeerEventLog(clock, logger)
  const refuse = () => events.unreachable(2, address, 'ECONNREFUSED', false)
  return { clock, lines, events, refuse }
}

test('a start in which the brokers find each other within seconds writes nothing', async () => {
  const { clock, lines, events, refuse } = start()
  refuse()
  await clock.advance(START_PATIENCE_MS - 1)
  refuse()
  events.connected(2, address)
  expect(lines).toEqual([])
})

test('a broker that stays away after the start is reported once, and again when it is there', async () => {
  const { clock, lines, events, refuse } = start()
  for (let i = 0; i < 10; i++) {
    refuse()
    await clock.advance(START_PATIENCE_MS)
  }
  events.connected(2, address)
  expect(lines).toEqual([
    'warn peer-unreachable: node 2 (kafka-2:9093) cannot be reached: ECONNREFUSED',
    'info peer-connected: node 2 is connected',
  ])
})

test('a lost broker is reported once, and once when it is back', async () => {
  const { clock, lines, events, refuse } = start()
  events.connected(2, address)
  for (const _ of [1, 2]) {
    events.lost(2, address, 'ECONNREFUSED')
    await clock.advance(START_PATIENCE_MS * 2)
    refuse()
    events.connected(2, address)
  }
  const once = ['warn peer-lost: lost node 2: ECONNREFUSED', 'info peer-connected: node 2 is back']
  expect(lines).toEqual([...once, ...once])
})

test('a refusal is reported at once, because waiting does not help', async () => {
  const { lines, events } = start()
  for (const _ of [1, 2]) events.unreachable(2, address, 'it has another secret', true)
  expect(lines).toEqual([
    'warn peer-unreachable: node 2 (kafka-2:9093) cannot be reached: it has another secret',
  ])
})

test('a broker that stops does not report that others stop too', async () => {
  const { lines, events } = start()
  events.connected(2, address)
  events.end()
  events.lost(2, address, 'ECONNREFUSED')
  expect(lines).toEqual([])
})
