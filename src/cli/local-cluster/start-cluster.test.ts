/** @module-tag system */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { runCommand } from '../../../test/support/clients/command-line.ts'

const bin = fileURLToPath(new URL('../../../bin/loggerhead.js', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'loggerhead-nodes-'))
const started = new Set<ChildProcess>()
afterAll(() => {
  for (const child of started) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 })
})

interface Line {
  event: string
  text: string
  node?: number
  listeners?: { host: string; port: number }[]
  http?: { host: string; port: number }[]
  store?: { host: string; port: number }[]
  data?: string[]
}

/** A running `loggerhead start --nodes`, and what it has written so far. */
class Command {
  readonly child: ChildProcess
  readonly lines: string[] = []
  errors = ''
  readonly exit: Promise<unknown[]>
  #onLine = () => {}

  constructor(...args: string[]) {
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(KAFKA|LOGGERHEAD|npm)_/.test(name)),
    )
    // Other tests run at the same time, and would compete for the default ports.
    env.LOGGERHEAD_SCHEMAS_LISTENERS = 'http://localhost:0'
    env.LOGGERHEAD_KV_LISTENERS = 'http://localhost:0'
    this.child = spawn(process.execPath, [bin, 'start', ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    started.add(this.child)
    this.exit = once(this.child, 'close')
    createInterface({ input: this.child.stdout! }).on('line', line => {
      this.lines.push(line)
      this.#onLine()
    })
    this.child.stderr!.on('data', text => {
      this.errors += text
    })
  }

  /** Resolves with the first log line of an event, and fails if the command ends without one. */
  async find(event: string): Promise<Line> {
    for (;;) {
      const line = this.lines.find(one => one.includes(`"event":"${event}"`))
      if (line) return JSON.parse(line)
      const next = new Promise<void>(resolve => {
        this.#onLine = resolve
      })
      const ended = this.exit.then(() => {
        throw new Error(`ended without ${event}: ${this.lines.join('\n')}${this.errors}`)
      })
      await Promise.race([next, ended])
    }
  }
}

/** Returns the process id of a node, which the node writes into its folder. */
async function processOf(data: string, node: number): Promise<number> {
  const { readFile } = await import('node:fs/promises')
  const holder = await readFile(join(data, String(node), '.lock-holder'), 'utf8')
  return Number(/process (\d+)/.exec(holder)![1])
}

const isRunning = (pid: number) => {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

test('runs three nodes, says once that all are ready, and starts a killed one again', async () => {
  const data = join(folder, 'three')
  const command = new Command('--nodes', '3', '--port', '0', '--http-port', '0', '--data', data)
  const ready = await command.find('ready')
  expect(new Set(ready.listeners!.map(({ port }) => port)).size).toBe(3)
  expect(new Set(ready.store!.map(({ port }) => port)).size).toBe(3)
  expect(ready.data).toEqual([1, 2, 3].map(node => `${data}/${node}`))
  expect(ready.text).toMatch(
    /^ready on \S+:\d+, \S+:\d+ and \S+:\d+, keys and values on .*, health and metrics on .*; console: http:\S+; next: /,
  )
  expect(command.lines.filter(line => line.includes('"event":"ready"'))).toHaveLength(1)
  const warnings = command.lines.filter(line => /"level":"(warn|error)"/.test(line))
  expect(warnings.filter(line => !line.includes('disk-nearly-full'))).toEqual([])

  process.kill(await processOf(data, 2), 'SIGKILL')
  expect(await command.find('node-ended')).toMatchObject({
    node: 2,
    text: 'node 2 exited (SIGKILL); restarting it in 0.5 s',
  })
  expect(await command.find('node-ready')).toMatchObject({ node: 2, text: 'node 2 is ready again' })
  expect(await command.find('peer-lost')).toMatchObject({ node: expect.toBeOneOf([1, 3]), peer: 2 })

  command.child.kill('SIGTERM')
  expect(await command.exit).toEqual([0, null])
  const stopped = command.lines
    .map(line => JSON.parse(line) as Line)
    .filter(({ event }) => event === 'stopped')
  expect(stopped.map(({ node }) => node).toSorted()).toEqual([1, 2, 3, undefined])
  expect(command.errors).toBe('')
})

test('--kafka-version limits the clients of every node, but not the command', async () => {
  const ports = ['--port', '0', '--disable', 'http']
  const command = new Command(
    '--nodes',
    '3',
    '--kafka-version',
    '2.8',
    ...ports,
    '--data',
    join(folder, 'old'),
  )
  const { host, port } = (await command.find('ready')).listeners![0]!
  expect(command.lines.filter(line => line.includes('only the APIs of Kafka 2.8'))).toHaveLength(1)
  const address = `${host}:${port}`
  const listing = ['kafka-tool', 'kafka-broker-api-versions', '--bootstrap-server', address]
  const limits = async () => (await runCommand(listing)).lines.filter(line => line.includes('\tFetch(1)'))
  await expect.poll(limits, { timeout: 10_000 }).toEqual(Array(3).fill('\tFetch(1): 4 to 12 [usable: 12],'))
  expect(await runCommand(['transaction', 'list', '-b', address])).toMatchObject({ code: 0 })
  command.child.kill('SIGTERM')
  expect(await command.exit).toEqual([0, null])
})

test('a node that has lost the only copy of a partition is not ready until the operator allows it', async () => {
  const data = join(folder, 'emptied')
  const command = new Command('--nodes', '3', '--port', '0', '--disable', 'http', '--data', data)
  const { host, port } = (await command.find('ready')).listeners![0]!
  const succeed = async (...args: string[]) =>
    expect(await runCommand([...args, '-b', `${host}:${port}`])).toMatchObject({ code: 0 })
  await succeed('topic', 'create', 'single', '-p', '3', '-r', '1')
  const node = await processOf(data, 2)
  process.kill(node, 'SIGSTOP')
  rmSync(join(data, '2'), { recursive: true })
  process.kill(node, 'SIGKILL')
  expect((await command.find('not-ready')).text).toContain('has lost its replica of 1 partition (single-')
  expect(command.lines.join()).not.toContain('node-ready')

  await succeed('config', 'set', 'broker', 'default', 'loggerhead.readiness.lost.partitions.ignored=true')
  expect(await command.find('node-ready')).toMatchObject({ node: 2 })
  command.child.kill('SIGTERM')
  await command.exit
})

test('the nodes keep their data after a damaged cluster.properties was moved away, as advised', async () => {
  const data = join(folder, 'damaged')
  const start = () => new Command('--nodes', '3', '--port', '0', '--disable', 'http', '--data', data)
  const runOnce = async (...args: string[]) => {
    const command = start()
    const { host, port } = (await command.find('ready')).listeners![0]!
    expect(await runCommand([...args, '-b', `${host}:${port}`])).toMatchObject({ code: 0 })
    command.child.kill('SIGTERM')
    await command.exit
  }
  await runOnce('topic', 'create', 'kept')
  writeFileSync(join(data, 'cluster.properties'), 'nodes=')
  await expect(start().find('ready')).rejects.toThrow('move it away, and start with the same --nodes')
  rmSync(join(data, 'cluster.properties'))
  await runOnce('topic', 'describe', 'kept')
})

test('the nodes stop when the command that started them is killed', async () => {
  const data = join(folder, 'orphans')
  const command = new Command('--nodes', '2', '--port', '0', '--disable', 'http', '--data', data)
  await command.find('ready')
  const nodes = [await processOf(data, 1), await processOf(data, 2)]
  expect(nodes.map(isRunning)).toEqual([true, true])
  command.child.kill('SIGKILL')
  await expect.poll(() => nodes.map(isRunning), { timeout: 20_000 }).toEqual([false, false])
})

test('nodes stop gracefully if all processes get the signal, as from a service manager', async () => {
  const data = join(folder, 'signalled')
  const command = new Command('--nodes', '2', '--port', '0', '--disable', 'http', '--data', data)
  await command.find('ready')
  const nodes = [await processOf(data, 1), await processOf(data, 2)]
  for (const pid of [command.child.pid!, ...nodes]) process.kill(pid, 'SIGTERM')
  expect(await command.exit).toEqual([0, null])
  expect(command.lines.filter(line => line.includes('"event":"stopped"'))).toHaveLength(3)
})

test('a second signal ends nodes that do not stop', async () => {
  const data = join(folder, 'frozen')
  const command = new Command('--nodes', '2', '--port', '0', '--disable', 'http', '--data', data)
  await command.find('ready')
  const node = await processOf(data, 1)
  process.kill(node, 'SIGSTOP')
  command.child.kill('SIGTERM')
  await command.find('stopping')
  expect(isRunning(node)).toBe(true)
  command.child.kill('SIGTERM')
  expect(await command.exit).toEqual([1, null])
  await expect.poll(() => isRunning(node), { timeout: 20_000 }).toBe(false)
})

test('a port in use is all that a start reports, and it leaves no folder', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  // The second node gets the port that is in use.
  const args = [
    '--nodes',
    '2',
    '--port',
    String(port - 1),
    '--disable',
    'http',
    '--data',
    join(folder, 'port'),
  ]
  const command = new Command(...args)
  expect(await command.exit).toEqual([1, null])
  server.close()
  expect(command.lines).toEqual([])
  expect(existsSync(join(folder, 'port'))).toBe(false)
  expect(command.errors).toMatch(
    /^loggerhead: 127\.0\.0\.1:\d+ is in use: stop the program that uses it, or choose another port with --port\n$/,
  )
})

test('wrong settings and the folder of a single broker are refused before any node starts', async () => {
  const wrong = new Command('--nodes', '3', '--set', 'num.partitions=0', '--data', join(folder, 'wrong'))
  expect(await wrong.exit).toEqual([2, null])
  expect(wrong.errors).toBe(
    'loggerhead: num.partitions=0 (--set): must be a whole number from 1 to 2147483647\n',
  )
  const single = join(folder, 'single')
  mkdirSync(single)
  writeFileSync(join(single, 'meta.properties'), '')
  const refused = new Command('--nodes', '3', '--data', single)
  expect(await refused.exit).toEqual([1, null])
  expect(refused.errors).toMatch(
    /^loggerhead: \S+ contains the data of a single broker: start it without --nodes/,
  )
})

test('workers share a host and a port for metrics, and one can go after it was removed', async () => {
  const data = join(folder, 'workers')
  const start = (count: number) =>
    new Command(
      '--workers',
      `${count}`,
      '--port',
      '0',
      '--http-port',
      '0',
      '--data',
      data,
      '--set',
      'node.id=11',
    )
  const stop = ({ child, exit }: Command) => child.kill('SIGTERM') && exit
  const cliOf =
    ({ listeners }: Line) =>
    (line: string, input = '') =>
      runCommand([...line.split(' '), '-b', `localhost:${listeners![0]!.port}`], { input })
  const three = start(3)
  const ready = await three.find('ready')
  const cli = cliOf(ready)
  const page = await fetch(/console: (\S+);/.exec(ready.text)![1]!)
  expect(await page.text()).toContain('<title>Loggerhead')
  await cli('topic create orders -p 3')
  for (const partition of [0, 1, 2]) await cli(`produce orders -p ${partition}`, `to ${partition}\n`)
  expect((await cli('consume orders --group billing --exit')).lines).toHaveLength(3)
  expect(await cli('cluster health -e')).toMatchObject({ code: 0, notes: [] })
  const get = (path: string) => fetch(`http://localhost:${ready.http![0]!.port}${path}`)
  expect((await get('/health/ready')).status).toBe(200)
  const metrics = readPrometheusText(await (await get('/metrics')).text())
  const { samples } = metrics.get('process_resident_memory_bytes')!
  expect(samples.map(({ labels }) => labels.worker)).toEqual(['11', '12', '13'])

  const removal = await cli('cluster remove 13 --yes')
  expect(removal.code, removal.notes.join()).toBe(0)
  expect(await stop(three)).toEqual([0, null])
  const two = start(2)
  const again = cliOf(await two.find('ready'))
  expect((await again('consume orders --exit')).lines.toSorted()).toEqual(['to 0', 'to 1', 'to 2'])
  expect(await again('cluster health -e')).toMatchObject({ code: 0, notes: [] })
  await stop(two)
})

test("workers and their common HTTP port show certificates of the cluster's authority", async () => {
  const settings = [
    'certificates.source=cluster',
    'certificates.passphrase=x',
    'http.tls.enable=true',
    'http.allowed.hosts=a.test',
  ]
  const command = new Command(
    ...['--workers', '2', '--tls', '--port', '0', '--http-port', '0', '--data', join(folder, 'certified')],
    ...settings.flatMap(one => ['--set', `loggerhead.${one}`]),
  )
  const { listeners, http } = await command.find('ready')
  const describe = async ({ host, port }: { host: string; port: number }) => {
    const socket = connect({ host, port, rejectUnauthorized: false })
    await once(socket, 'secureConnect')
    const { issuer, subjectAltName } = socket.getPeerX509Certificate()!
    socket.destroy()
    return `${issuer} ${subjectAltName}`
  }
  for (const address of [...listeners!, ...http!])
    await expect.poll(() => describe(address)).toMatch(/^CN=Loggerhead cluster .*DNS:a\.test/)
  command.child.kill('SIGTERM')
  expect(await command.exit).toEqual([0, null])
})

test('the workers of one host start with the settings of a single broker that has logins', async () => {
  const settings = [
    'listeners=SASL_PLAINTEXT://localhost:0',
    'inter.broker.listener.name=SASL_PLAINTEXT',
    'security.inter.broker.protocol=SASL_SSL',
    'loggerhead.users=ann:secret',
  ]
  const command = new Command(
    ...['--workers', '2', '--http-port', '0', '--data', join(folder, 'with-logins')],
    ...settings.flatMap(one => ['--set', one]),
  )
  expect((await command.find('ready')).listeners).toHaveLength(2)
  command.child.kill('SIGTERM')
  expect(await command.exit).toEqual([0, null])
})
