/** @module-tag system */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { NameServer } from '../../../test/support/fakes/name-server.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { NodeDns } from './node-dns.ts'

const NAME = '_acme-challenge.a.kafka.example.test'
const record = { name: NAME, value: '-value' }
const until = (check: () => unknown) => vi.waitFor(check, { interval: 2, timeout: 10_000 })

function open(options: Partial<ConstructorParameters<typeof NodeDns>[0]>) {
  const clock = new ManualClock()
  const dns = new NodeDns({ command: '', servers: [], ...options }, clock)
  onTestFinished(() => dns.close())
  return { dns, clock }
}

describe.skipIf(process.platform !== 'linux')('the command', () => {
  /** Writes a shell script. `output` returns what it has written to the file `$0.out`. */
  async function script(text: string) {
    const command = join(await temporaryFolder(), 'a b;c')
    await writeFile(command, `#!/bin/sh\n${text}\n`, { mode: 0o755 })
    return { command, output: () => readFile(`${command}.out`, 'utf8') }
  }

  /** Returns a script that waits for a child. `started` returns a function that waits for the end of both. */
  async function hanging() {
    const { command, output } = await script('echo waiting >&2; sleep 60 & echo $$ $! > "$0.out"; wait')
    const stateOf = (pid: string) => readFile(`/proc/${pid}/status`, 'utf8').catch(() => 'zombie')
    const started = async () => {
      await until(async () => expect(await output()).toMatch(/\n/))
      const pids = (await output()).trim().split(' ')
      return () =>
        Promise.all(pids.map(pid => until(async () => expect(await stateOf(pid)).toMatch('zombie'))))
    }
    return { command, started }
  }

  test('gets its three arguments without a shell, and no secret or output of the broker', async () => {
    const own = ['LOGGERHEAD_CLUSTER_SECRET', 'KAFKA_SSL_KEY_PASSWORD', 'MINIO_ROOT_PASSWORD']
    for (const name of [...own, 'DNS_TOKEN']) vi.stubEnv(name, 'hunter2')
    onTestFinished(() => void vi.unstubAllEnvs())
    const { command, output } = await script(
      'echo "$#|$1|$2|$3|$(env | grep hunter2)|$(readlink /proc/$$/fd/1)" | cat >> "$0.out"',
    )
    const { dns, clock } = open({ command })
    await dns.present(record)
    await dns.cleanUp({ name: NAME, value: '$HOME *' })
    expect((await output()).split('\n')).toEqual([
      `3|present|${NAME}|-value|DNS_TOKEN=hunter2|/dev/null`,
      `3|cleanup|${NAME}|$HOME *|DNS_TOKEN=hunter2|/dev/null`,
      '',
    ])
    expect(clock.timers).toBe(0)
  })

  test.each([
    ['seq 200000 >&2; echo no such zone >&2; exit 3', /exit status 3 \([\d ]{400,500}no such zone\)/],
    ['sleep 60 & exit 4', /exit status 4\./],
    ['kill -TERM $$', /signal SIGTERM\./],
  ])('fails with the reason, the setting and the call: %s', async (text, reason) => {
    const { command } = await script(text)
    const failed = open({ command }).dns.present(record)
    await expect(failed).rejects.toThrow(reason)
    await expect(failed).rejects.toThrow(/^loggerhead.acme.dns.command failed/)
    await expect(failed).rejects.toThrow(`${command} present ${NAME} -value`)
  })

  test('fails if it has arguments of its own', async () => {
    await expect(open({ command: '/bin/sh -c' }).dns.present(record)).rejects.toThrow(
      /ENOENT.*without arguments/,
    )
  })

  test('never gets a name with which a hostile authority could add lines to a script', async () => {
    const name = 'a.test\nupdate delete example.test'
    await expect(open({ command: 'true' }).dns.present({ ...record, name })).rejects.toThrow(
      'not a valid DNS name',
    )
  })

  test('is killed with its children after two minutes', async () => {
    const { command, started } = await hanging()
    const { dns, clock } = open({ command })
    const failed = expect(dns.present(record)).rejects.toThrow('timed out after 2 minutes (waiting)')
    const ended = await started()
    await clock.advance(120_000)
    await Promise.all([failed, ended()])
  })

  test('is killed by close, and does not run again', async () => {
    const { command, started } = await hanging()
    const { dns } = open({ command })
    const failed = expect(dns.present(record)).rejects.toThrow('cancelled')
    const ended = await started()
    dns.close()
    await Promise.all([failed, ended(), expect(dns.cleanUp(record)).rejects.toThrow('cancelled')])
  })
})

describe('the wait for a record', () => {
  async function server() {
    const opened = await NameServer.open()
    onTestFinished(() => opened.close())
    return opened
  }

  /** Starts to wait. Each `next` resolves with the outcome of one round of questions. */
  function watch(options: Parameters<typeof open>[0]) {
    const { dns, clock } = open(options)
    let outcome = 'waiting'
    const ended = dns.whenVisible(record).then(
      () => (outcome = 'visible'),
      (error: Error) => (outcome = error.message),
    )
    const next = async (ms = 2_000) => {
      await clock.advance(ms)
      await until(() => expect(outcome !== 'waiting' || clock.timers === 2).toBe(true))
      return outcome
    }
    return { dns, clock, ended, next }
  }

  /** Returns a resolver that knows two zones, and their servers. The first address of each is closed. */
  async function zones() {
    const [resolver, ns1, ns2, ns3] = [await server(), await server(), await server(), await server()]
    resolver.records.set('example.test', { NS: ['ns1', 'ns2'] }).set('other.test', { NS: ['ns3'] })
    resolver.records.set('a.kafka.example.test', { CNAME: ['other.test'], NS: ['ns3'] })
    const hosts: Record<string, NameServer> = { ns1, ns2, ns3 }
    const addressesOf = async (host: string) => ['[::1]:1', hosts[host]!.address]
    return { resolver, ns1, ns2, ns3, ...watch({ resolvers: [resolver.address], addressesOf }) }
  }

  test('ends when each given server has the value, in any chunks and among other values', async () => {
    const [first, second] = [await server(), await server()]
    first.records.set(NAME, { TXT: ['other', '-val.ue'] })
    const { next, clock } = watch({
      servers: [first.address, second.address.replace('127.0.0.1', 'localhost')],
    })
    expect(await next(0)).toBe('waiting')
    second.records.set(NAME, { TXT: ['other'] })
    expect(await next()).toBe('waiting')
    second.names.set(NAME, 'failure')
    expect(await next()).toBe('waiting')
    second.names.clear()
    second.records.set(NAME, { TXT: ['-value'] })
    expect(await next()).toBe('visible')
    expect(clock.timers).toBe(0)
  })

  test('asks all servers of the zone, and never asks the resolver for the name', async () => {
    const { resolver, ns1, ns2, next } = await zones()
    expect(await next(0)).toBe('waiting')
    ns1.records.set(NAME, { TXT: ['-value'] })
    expect(await next()).toBe('waiting')
    ns2.records.set(NAME, { TXT: ['-value'] })
    expect(await next()).toBe('visible')
    expect([...resolver.askedForRecords]).toEqual([
      'a.kafka.example.test',
      'kafka.example.test',
      'example.test',
    ])
  })

  test.each([
    ['a CNAME record', 'x.y.other.test', { CNAME: ['x.y.other.test'] }],
    ['a delegation', NAME, {}],
  ])('follows %s to another zone', async (_, target, records) => {
    const { resolver, ns1, ns2, ns3, next } = await zones()
    for (const one of [ns1, ns2]) one.records.set(NAME, records)
    resolver.records.set(NAME, { NS: ['ns3'] })
    expect(await next(0)).toBe('waiting')
    ns3.records.set(target, { TXT: ['-value'] })
    expect(await next()).toBe('visible')
    expect(resolver.askedForRecords).not.toContain('x.y.other.test')
  })

  type Zones = Awaited<ReturnType<typeof zones>>
  test.each<[string, (all: Zones) => unknown]>([
    [
      `ns2 does not return the expected value for ${NAME}`,
      ({ ns1 }) => ns1.records.set(NAME, { TXT: ['-value'] }),
    ],
    ['ns2 failed with', ({ ns2 }) => ns2.names.set(NAME, 'failure')],
    ['form a loop', ({ ns1 }) => ns1.records.set(NAME, { CNAME: [NAME] })],
    ['the resolver found no zone', ({ resolver }) => resolver.records.clear()],
  ])('gives up after five minutes: %s', async (problem, arrange) => {
    const all = await zones()
    arrange(all)
    expect(await all.next(0)).toBe('waiting')
    expect(await all.next(299_999)).toBe('waiting')
    await all.clock.advance(1)
    expect(await all.ended).toMatch(new RegExp(`after 5 minutes: .*${problem}.*loggerhead.acme.dns.servers`))
    expect(all.clock.timers).toBe(0)
  })

  test('is ended by close while a server is silent', async () => {
    const silent = await server()
    silent.names.set(NAME, 'ignored')
    const { dns, clock, ended } = watch({ servers: [silent.address] })
    await until(() => expect(silent.askedForRecords).toContain(NAME))
    dns.close()
    expect(await Promise.race([ended, clock.settle()])).toMatch('cancelled')
    expect(clock.timers).toBe(0)
  })
})
