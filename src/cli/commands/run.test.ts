import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'

const command = join(import.meta.dirname, '../../../bin/loggerhead.js')
const node = process.execPath

function run(args: readonly string[], input = '', env = {}) {
  return spawnSync(node, [command, 'run', ...args], {
    encoding: 'utf8',
    input,
    env: { ...process.env, ...env },
  })
}

describe('loggerhead run', { tags: ['system'] }, () => {
  test('lets the command use a broker with the topics, and passes its options and its input on', () => {
    const { stdout, status } = run([
      '--topic',
      'orders:3',
      node,
      command,
      'topic',
      'describe',
      'orders',
      '--json',
    ])
    expect(status).toBe(0)
    expect(stdout.match(/"leader"/g)).toHaveLength(3)
    const echo = run(['--', node, '-e', 'process.stdin.pipe(process.stdout); process.exitCode = 7'], 'tea')
    expect(echo).toMatchObject({ stdout: 'tea', stderr: '', status: 7 })
  })

  test('prints only its result with --json, and the output of the command on standard error', () => {
    const words = [node, '-e', 'console.log("tea"); process.exitCode = 7']
    const { stdout, stderr, status } = run(['--json', ...words])
    expect({ stderr, status }).toEqual({ stderr: 'tea\n', status: 7 })
    expect(JSON.parse(stdout)).toEqual({
      command: words,
      exitCode: 7,
      brokers: [expect.stringMatching(/:\d+$/)],
    })
  })

  test('hides the variables that name another cluster from the command', () => {
    const env = { LOGGERHEAD_PROFILE: 'staging', LOGGERHEAD_SCHEMA_REGISTRY_URL: 'http://localhost:1' }
    expect(run([node, command, 'schema', 'list'], '', env).stderr).toMatch(/the registry of \S+ is disabled/)
  })

  test('limits the clients of the command with --kafka-version', () => {
    const words = [node, command, 'config', 'get', 'broker', '1', '--json']
    expect(run(['--kafka-version', '3.6', ...words]).stdout).toMatch(
      /"loggerhead.kafka.version",\s*"value":\s*"3.6"/,
    )
  })

  test('requires a login with --user', () => {
    const { stderr } = run(['--user', 'app:secret', node, command, 'topic', 'list'])
    expect(stderr).toContain('the broker requires authentication')
  })

  test('starts npm, which is a batch file on Windows', () => {
    expect(run(['npm', '--version'])).toMatchObject({ stdout: expect.stringMatching(/^\d+\./), status: 0 })
  })

  test('says why the broker or the command cannot start', () => {
    expect(run(['--set', 'num.partitions=0', 'true'])).toMatchObject({
      stderr: expect.stringContaining('num.partitions'),
      status: 2,
    })
    expect(run(['no-such-program'])).toMatchObject({
      stderr: 'loggerhead: cannot run no-such-program: program not found in PATH\n',
      status: 127,
    })
  })

  test('passes SIGTERM on, and keeps the broker until the command has ended', async () => {
    const program = `
      const { KAFKA_BROKERS } = process.env
      setInterval(() => {}, 1000)
      process.on('SIGTERM', () =>
        require('node:net').connect(KAFKA_BROKERS.split(':').at(-1), 'localhost', () => process.exit(3)))
      console.log('ready')`
    const child = spawn(node, [command, 'run', node, '-e', program])
    await once(child.stdout, 'data')
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([3, null])
  })
})
