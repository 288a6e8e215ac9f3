import { afterEach, expect, test, vi } from 'vitest'
import { createLogger } from './json-logger.ts'
import { type LogLevel, silentLogger } from './logger.ts'
import { nodeClock } from './node/node-clock.ts'

function captured(options: { level?: LogLevel; pretty?: boolean } = {}) {
  const lines: string[] = []
  const logger = createLogger({ level: 'info', pretty: false, ...options, write: line => lines.push(line) })
  return { logger, lines }
}

afterEach(() => {
  vi.restoreAllMocks()
})

test('writes one line of JSON per event', () => {
  const { logger, lines } = captured()
  logger.info({ event: 'ready', port: 9092 }, 'ready on port 9092')
  logger.warn({ event: 'full' }, 'the disk is nearly full')
  expect(lines).toHaveLength(2)
  const first = JSON.parse(lines[0]!)
  expect(first).toMatchObject({ level: 'info', event: 'ready', port: 9092, text: 'ready on port 9092' })
  expect(Math.abs(first.time - Date.now())).toBeLessThan(10_000)
  expect(JSON.parse(lines[1]!)).toMatchObject({ level: 'warn', event: 'full' })
})

test('takes the time from the real clock, adds no fields, and does not treat the text as a format', () => {
  vi.spyOn(nodeClock, 'wall').mockReturnValue(7)
  const { logger, lines } = captured()
  logger.info({ event: 'a' }, '%s is 100%% full')
  expect(lines).toEqual(['{"level":"info","time":7,"event":"a","text":"%s is 100%% full"}\n'])
})

test('escapes line breaks in values from clients', () => {
  for (const pretty of [false, true]) {
    const { logger, lines } = captured({ pretty })
    logger.info({ event: 'client', clientId: 'a\r\n{"level":"error"}' }, 'a client came')
    expect(lines).toHaveLength(1)
    expect(lines[0]!.trimEnd()).not.toMatch(/[\r\n]/)
  }
})

test('writes the event and the text if a value cannot be converted', () => {
  const { logger, lines } = captured()
  const unreadable = {
    get size(): number {
      throw new Error('closed')
    },
  }
  logger.error({ event: 'failed', error: unreadable }, 'it failed')
  expect(JSON.parse(lines[0]!)).toMatchObject({ level: 'error', event: 'failed', text: 'it failed' })
})

test('skips lines below its level', () => {
  const { logger, lines } = captured({ level: 'warn' })
  logger.debug({ event: 'a' }, 'a')
  logger.info({ event: 'b' }, 'b')
  logger.error({ event: 'c' }, 'c')
  expect(lines.map(line => JSON.parse(line).event)).toEqual(['c'])
})

test('writes plain lines for people', () => {
  const { logger, lines } = captured({ pretty: true })
  logger.info({ event: 'ready', port: 9092 }, 'ready')
  expect(lines[0]).toMatch(/^\d\d:\d\d:\d\d\.\d{3} INFO {2}ready port=9092\n$/)
})

test('writes an error with its stack trace', () => {
  const { logger, lines } = captured()
  logger.error({ event: 'failed', err: new Error('broken') }, 'a request failed')
  expect(JSON.parse(lines[0]!).err).toMatchObject({
    message: 'broken',
    stack: expect.stringContaining('logger.test'),
  })
})

test('writes a limited warning once in ten seconds for each cause, and counts the skipped ones', () => {
  const now = vi.spyOn(nodeClock, 'mono').mockReturnValue(1_000)
  const { logger, lines } = captured()
  for (let i = 0; i < 5; i++) logger.limited('10.0.0.1', { event: 'refused' }, 'refused')
  logger.limited('10.0.0.2', { event: 'refused' }, 'refused')
  expect(lines).toHaveLength(2)
  now.mockReturnValue(11_000)
  logger.limited('10.0.0.1', { event: 'refused' }, 'refused')
  expect(JSON.parse(lines[2]!)).toMatchObject({ event: 'refused', skipped: 4 })
  now.mockReturnValue(21_000)
  logger.limited('10.0.0.1', { event: 'refused' }, 'refused')
  expect(JSON.parse(lines[3]!).skipped).toBeUndefined()
})

test('a silent logger writes nothing', () => {
  const write = vi.spyOn(process.stdout, 'write')
  silentLogger.error({ event: 'a' }, 'a')
  silentLogger.limited('b', { event: 'b' }, 'b')
  expect(write).not.toHaveBeenCalled()
})

test('writes values that JSON cannot represent, and all properties of an error', () => {
  const cause = Object.assign(new Error('no room'), { code: 'ENOSPC' })
  for (const pretty of [false, true]) {
    const { logger, lines } = captured({ pretty })
    logger.warn({ event: 'odd', bytes: 2n ** 60n, nothing: undefined, error: cause }, 'odd\nvalues')
    expect(lines).toHaveLength(1)
    expect(lines[0]).toMatch(pretty ? /11529215046068/ : /1152921504606846976/)
    expect(lines[0]).toMatch(/"code":"ENOSPC"/)
    expect(lines[0]!.trimEnd()).not.toContain('\n')
  }
})

test('writes a value that refers to itself, and an error with its cause', () => {
  const { logger, lines } = captured()
  const error = Object.assign(new Error('outer', { cause: new Error('inner') }), { peer: { self: {} } })
  error.peer.self = error.peer
  logger.error({ event: 'failed', error }, 'failed')
  expect(JSON.parse(lines[0]!).error).toMatchObject({ message: 'outer: inner', peer: { self: '[Circular]' } })
})

test('writes each error of an aggregate, and causes that form a cycle', () => {
  const { logger, lines } = captured()
  const error = new AggregateError([new Error('no IPv4'), new Error('no IPv6')], 'no address')
  error.cause = new Error('inner', { cause: error })
  logger.error({ event: 'failed', error }, 'failed')
  expect(JSON.parse(lines[0]!).error).toMatchObject({
    type: 'AggregateError',
    message: 'no address: inner: no address: ...',
    aggregateErrors: [{ message: 'no IPv4' }, { message: 'no IPv6' }],
  })
})
