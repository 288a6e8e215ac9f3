/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { openLiveSink } from '../../../test/support/fakes/live-sink.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import type { BrokerOptions } from '../../index.ts'

const SOON = { interval: 5 }

/** Starts a broker with the bus. `run` takes what follows `loggerhead subscription`, and must succeed. */
async function openBus(options: BrokerOptions = {}) {
  const { broker } = await startLiveBroker({ events: true, topics: ['orders'], ...options })
  const sink = await openLiveSink()
  const cli = (line: string, { env, ...more }: CommandOptions = {}) =>
    runCommand(['subscription', ...line.split(' ')], { ...more, env: { ...broker.env, ...env } })
  const run = async (line: string) => {
    const { code, notes, lines } = await cli(line)
    expect(code, `${line}: ${notes}`).toBe(0)
    return lines.map(one => one.replace(/ +/g, ' '))
  }
  return { broker, sink, cli, run, create: `create billing -t orders --sink ${sink.url}` }
}

test('create sends every option, shows the secret once, and replaces only on demand', async () => {
  const { broker, cli, run, create } = await openBus()
  const options = `--filter {"prefix":{"type":"order."}} --filter [{"cel":"true"}] --from -1h --format raw --ordering partition --retry 1s,2m --sink-timeout 3s --concurrency 4 --rate 0.5 -H x-token:hidden --no-dead-letter-topic`
  expect(await run(`${create} ${options}`)).toEqual([expect.stringMatching(/^whsec_\S+$/)])
  const [json] = await run('describe billing --json')
  expect(JSON.parse(json!)).toMatchObject({
    filters: [{ prefix: { type: 'order.' } }, { cel: 'true' }],
    format: 'raw',
    ordering: 'partition',
    retry: ['1s', '2m'],
    timeout: '3s',
    concurrency: 4,
    rate: 0.5,
    headerNames: ['x-token'],
    deadLetterTopic: null,
  })
  expect(json + String(await run('describe billing'))).not.toMatch(/whsec_|hidden/)
  expect(await cli(create)).toMatchObject({ code: 1, notes: [expect.stringContaining('--replace')] })
  expect(await run(`${create} --ordering partition --replace`)).toEqual(['subscription billing was replaced'])
  expect(await run('rotate billing')).toEqual([expect.stringMatching(/^whsec_/)])

  expect(await cli('delete billing')).toMatchObject({ code: 1 })
  expect(await cli('delete billing', { isTyped: true, input: 'n\n' })).toMatchObject({ code: 1 })
  expect(await broker.subscription('billing')).toBeDefined()
  await run('delete billing --yes')
  expect(await run('list --json')).toEqual(['[]'])
})

test('a record with an absurd timestamp does not break the list', async () => {
  const { broker, sink, run, create } = await openBus()
  sink.status = 500
  await run(create)
  await broker.produce('orders', { value: 'tea', timestamp: -Number.MAX_SAFE_INTEGER })
  const age = async () => JSON.parse((await run('list --json'))[0]!)[0].status.oldestEventAgeMs
  await expect.poll(age, SOON).toBe(Number.MAX_SAFE_INTEGER)
})

test('an operator finds a failing sink, and sends its dead letters and old events again', async () => {
  const { broker, sink, cli, run, create } = await openBus()
  const bodies = () => sink.requests.map(({ body }) => body)
  await run(`${create} --format raw`)
  Object.assign(sink, { status: 422, response: 'no \x1b[31mtotal' })
  await broker.produce('orders', { value: 'tea' })
  await expect.poll(() => run('list'), SOON).toContain(`billing active 0 0 - 1 ${sink.url}`)
  const [, attempt] = await run('attempts billing')
  expect(attempt).toMatch(/Z orders 0 0 1 422 \d+ no .*total$/)
  expect(attempt).not.toContain('\x1b')
  expect(await cli('test billing')).toMatchObject({ code: 1 })

  sink.status = 200
  await run('test billing')
  await run('pause billing')
  sink.requests.length = 0
  await broker.produce('orders', { value: 'milk' })
  await expect
    .poll(() => run('describe billing'), SOON)
    .toEqual(expect.arrayContaining(['STATE paused', 'BACKLOG 1']))
  await run('resume billing')
  await expect.poll(bodies, SOON).toEqual(['milk'])
  await run('redrive billing')
  await expect.poll(() => run('describe billing'), SOON).toContain('REDRIVE 1 of 1')
  await run('replay billing -t orders -p 0 --from 1')
  await expect.poll(bodies, SOON).toEqual(['milk', 'tea', 'milk'])
})

test('a command logs in like one for the brokers, and completes the names of subscriptions', async () => {
  const { broker, cli, create } = await openBus({ users: { ann: 'secret' } })
  expect((await cli('list')).notes).toEqual([expect.stringContaining('use --user')])
  const env = { ...broker.env, LOGGERHEAD_USER: 'ann', LOGGERHEAD_PASSWORD: 'secret' }
  expect(await cli(create, { env })).toMatchObject({ code: 0 })
  const typing = { env: { ...env, COMP_LINE: 'loggerhead subscription pause b' } }
  expect((await runCommand(['completion', 'fish', '--suggest'], typing)).lines).toEqual(['billing'])
})

test.each([
  ['list --events-url http://127.0.0.1:1', 1, 'it is disabled unless the broker starts with --dev'],
  ['list --events-url localhost:8082', 2, 'the event bus must be a URL'],
  ['create a --sink http://a.example', 2, 'specify at least one topic with --topic'],
  ['create a -t b --sink http://a.example --filter type=a', 2, '--filter type=a: must be JSON'],
  ['replay a', 2, 'specify where the replay starts with --from'],
  ['replay a --from 7', 2, 'an offset requires --partition'],
])('subscription %s says what to do', async (line, code, advice) => {
  const env = { LOGGERHEAD_EVENTS_URL: 'http://127.0.0.1:1', LOGGERHEAD_BROKERS: 'localhost:1' }
  const result = await runCommand(['subscription', ...line.split(' ')], { env })
  expect(result).toMatchObject({ code, notes: [expect.stringContaining(advice)] })
})

test('the default address does not count if a cluster is named', async () => {
  const { notes } = await runCommand(['subscription', 'list'], { env: { LOGGERHEAD_BROKERS: 'localhost:1' } })
  expect(notes).toEqual([expect.stringContaining('no broker at localhost:1')])
})
