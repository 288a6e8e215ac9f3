/** @module-tag system */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { root } from '../../../test/support/harness/source-files.ts'
import { createBroker } from '../../index.ts'
import type { StatusReport } from './status-report.ts'

const bin = join(root, 'bin/loggerhead.js')
const env = {
  PATH: [dirname(process.execPath), process.env.PATH].join(delimiter),
  LOGGERHEAD_KV_LISTENERS: '',
  LOGGERHEAD_SCHEMAS_LISTENERS: '',
  LOGGERHEAD_HTTP_ENABLE: 'false',
}
const PATIENCE = { timeout: 20_000 }
const hasSignals = process.platform !== 'win32'

/** If a test fails before it stops its broker, the broker ends when its folder is removed. */
function detach(data: string, ...args: string[]) {
  return new Promise<{ code: unknown; stdout: string; stderr: string }>(resolve => {
    const line = [bin, 'start', '--detach', '--port', '0', '--data', data, ...args]
    execFile(process.execPath, line, { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    )
  })
}

async function status(data: string): Promise<StatusReport & { code: number }> {
  const { code, lines } = await runCommand(['status', '--data', data, '--json'])
  return { code, ...JSON.parse(lines[0]!) }
}

const stop = (data: string, ...args: string[]) => runCommand(['stop', '--data', data, ...args])
const logOf = (data: string) => readFileSync(join(data, 'loggerhead.log'), 'utf8')

test('a detached broker serves clients at once, and stops gracefully', async () => {
  const data = await temporaryFolder()
  const started = await detach(data, '--dev', '--set', 'loggerhead.events.listeners=http://127.0.0.1:0')
  expect(started).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^ready on .*\nprocess \d+ logs to /),
  })
  expect(started.stderr).toContain('loggerhead: DEVELOPMENT MODE')
  const running = await status(data)
  expect(running).toMatchObject({ code: 0, state: 'ready', log: join(data, 'loggerhead.log') })
  expect(started.stdout).toContain(`events on http://${running.services.events![0]}`)
  expect(await runCommand(['topic', 'create', 'orders', '-b', running.brokers[0]!])).toMatchObject({
    code: 0,
  })
  expect(await detach(data)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`process ${running.pid} on`),
  })
  if (hasSignals) {
    process.kill(running.pid!, 'SIGHUP')
    await expect.poll(() => logOf(data), PATIENCE).toContain('"event":"signal-ignored"')
  }

  expect(await stop(data)).toMatchObject({ code: 0, lines: [`stopped the broker of ${data}`] })
  expect(await status(data)).toMatchObject({ code: 3, state: 'stopped', pid: null })
  await expect.poll(() => logOf(data), PATIENCE).toContain('"event":"stopped"')
  expect(await stop(data)).toMatchObject({ code: 0, lines: [`no broker is running on ${data}`] })
})

test('a detached start succeeds although nobody reads its output', async () => {
  const data = await temporaryFolder()
  const line = [bin, 'start', '--detach', '--port', '0', '--data', data]
  const child = spawn(process.execPath, line, { env, stdio: ['ignore', 'pipe', 'ignore'] })
  child.stdout.destroy()
  expect(await once(child, 'exit')).toEqual([0, null])
  expect(await stop(data)).toMatchObject({ lines: [`stopped the broker of ${data}`] })
})

test('a detached start that is refused prints the reason, and leaves the folder as it was', async () => {
  const data = await temporaryFolder()
  mkdirSync(join(data, 'orders-0'))
  writeFileSync(join(data, 'orders-0', '00000000000000000000.log'), '')
  expect(await detach(data)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^loggerhead: \S+ contains partitions, .*\n$/),
  })
  expect(readdirSync(data)).toEqual(['orders-0'])
})

test('of two detached starts at once, one succeeds and keeps its log', async () => {
  const data = await temporaryFolder()
  const starts = await Promise.all([detach(data), detach(data)])
  expect(starts.map(({ code }) => code).sort()).toEqual([0, 1])
  expect(logOf(data)).toContain('"event":"ready"')
  await stop(data)
})

test.runIf(hasSignals)('a detached broker can log to a pipe', async () => {
  const [data, pipe] = [await temporaryFolder(), join(await temporaryFolder(), 'pipe')]
  spawnSync('mkfifo', [pipe])
  const reader = spawn('cat', [pipe], { stdio: 'ignore' })
  onTestFinished(() => void reader.kill())
  expect(await detach(data, '--log-file', pipe)).toMatchObject({ code: 0 })
  await stop(data)
})

test('files that name a living process mean nothing without the lock', async () => {
  const [data, copy] = [await temporaryFolder(), await temporaryFolder()]
  await detach(data)
  const { pid } = await status(data)
  for (const name of ['.lock', '.lock-holder', '.process']) cpSync(join(data, name), join(copy, name))
  expect(await status(copy)).toMatchObject({ code: 3, state: 'stopped' })
  expect(await runCommand(['status', '--data', copy, '--pid'])).toMatchObject({ code: 3, lines: [] })
  expect(await stop(copy)).toMatchObject({ code: 0, lines: [`no broker is running on ${copy}`] })
  expect(await runCommand(['status', '--data', data, '--pid'])).toMatchObject({ lines: [String(pid)] })
  await stop(data)
})

test('stop leaves an embedded broker alone, and says why', async () => {
  const dataDir = await temporaryFolder()
  await using _broker = await createBroker({ dataDir })
  expect(await status(dataDir)).toMatchObject({ code: 1, state: 'in use', pid: process.pid })
  expect(await stop(dataDir, '--timeout', '1')).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('stop that program')],
  })
  expect(existsSync(join(dataDir, '.stop-request'))).toBe(false)
})

test('a detached cluster in development mode warns, and keeps its records when all nodes are killed', async () => {
  const data = await temporaryFolder()
  expect((await detach(data, '--nodes', '3', '--dev')).stderr).toContain('writes are NOT synced')
  const before = await status(data)
  expect(before).toMatchObject({
    code: 0,
    nodes: [{ state: 'ready' }, { state: 'ready' }, { state: 'ready' }],
  })
  const sent = await runCommand(
    ['produce', 'orders', '--allow-auto-topic-creation', '-b', before.brokers[0]!],
    { input: 'a\nb\n' },
  )
  expect(sent.code).toBe(0)
  for (const { pid } of before.nodes) process.kill(pid!, 'SIGKILL')
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ code: 1, state: 'degraded' })
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ code: 0 })
  const { brokers } = await status(data)
  expect((await runCommand(['consume', 'orders', '--exit', '-b', brokers[0]!])).lines).toEqual(['a', 'b'])

  expect(await stop(data)).toMatchObject({ code: 0, lines: [`stopped the cluster of ${data}`] })
  for (const node of ['1', '2', '3'])
    expect(await status(join(data, node))).toMatchObject({ state: 'stopped' })
})

test.runIf(hasSignals)('a cluster has not stopped while a node outlives its supervisor', async () => {
  const data = await temporaryFolder()
  await detach(data, '--nodes', '2', '--dev')
  const { pid, nodes } = await status(data)
  for (const node of nodes) process.kill(node.pid!, 'SIGSTOP')
  try {
    process.kill(pid!, 'SIGKILL')
    await expect.poll(() => status(data), PATIENCE).toMatchObject({ code: 1, state: 'stopping' })
    expect(await stop(data, '--timeout', '1')).toMatchObject({ code: 1 })
  } finally {
    for (const node of nodes) process.kill(node.pid!, 'SIGKILL')
  }
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ code: 3 })
})

test.runIf(hasSignals)('a cluster ends when its folder is removed', async () => {
  const data = await temporaryFolder()
  const log = join(await temporaryFolder(), 'cluster.log')
  await detach(data, '--nodes', '2', '--log-file', log)
  rmSync(data, { recursive: true, maxRetries: 10 })
  await expect.poll(() => readFileSync(log, 'utf8'), PATIENCE).toContain(`${data} can no longer be used`)
})

test.runIf(hasSignals)('a broker exits after SIGTERM although nobody reads its log', async () => {
  const data = await temporaryFolder()
  const fillPipe = `--import=data:text/javascript,process.stdout.write(' '.repeat(1 << 20))`
  const broker = spawn(process.execPath, [fillPipe, bin, 'start', '--port', '0', '--data', data], { env })
  onTestFinished(() => void broker.kill('SIGKILL'))
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ state: 'ready' })
  broker.kill('SIGTERM')
  await expect.poll(() => broker.exitCode, PATIENCE).toBe(0)
})

const hasScript = process.platform === 'linux' && spawnSync('script', ['--version']).status === 0

test.runIf(hasScript)('a broker whose terminal is closed stops gracefully', async () => {
  const data = await temporaryFolder()
  const line = `exec node '${bin}' start --port 0 --data '${data}'`
  const terminal = spawn('script', ['-qc', line, '/dev/null'], { env })
  onTestFinished(() => void terminal.kill('SIGKILL'))
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ state: 'ready' })
  terminal.kill('SIGKILL')
  await once(terminal, 'exit')
  await expect.poll(() => status(data), PATIENCE).toMatchObject({ state: 'stopped' })
  const checkpoint = spawnSync(process.execPath, [bin, 'dump', join(data, 'loggerhead-checkpoint')])
  expect(String(checkpoint.stdout)).toContain('clean: true')
})

test.runIf(spawnSync('systemd-analyze', ['--version']).status === 0)('systemd accepts the units', () => {
  const names = ['loggerhead.service', 'loggerhead-backup.service', 'loggerhead-backup.timer']
  const units = names.map(name => join(root, 'systemd', name))
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...units], { encoding: 'utf8' })
  // A misspelt key is only a warning. Other units of the machine may have warnings too.
  expect(stderr.split('\n').filter(line => line.includes('loggerhead'))).toEqual([])
  expect(status).toBe(0)
})
