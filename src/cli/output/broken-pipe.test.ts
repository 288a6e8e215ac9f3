/** @module-tag system */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { open, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { createBroker } from '../../index.ts'

/** Runs a command whose output and notes nobody reads, and returns its exit code. */
async function runWithoutReader(args: readonly string[], env: Record<string, string> = {}) {
  const child = spawn(process.execPath, ['bin/loggerhead.js', ...args], { env: { ...process.env, ...env } })
  onTestFinished(() => void child.kill('SIGKILL'))
  child.stdout.destroy()
  child.stderr.destroy()
  return (await once(child, 'exit'))[0]
}

test('a command that has found damage fails, although nobody reads its findings', async () => {
  const dataDir = await temporaryFolder()
  const broker = await createBroker({ dataDir, topics: ['a', 'b'] })
  for (const topic of ['a', 'b']) await broker.produce(topic, { value: 'value' })
  await broker.close()
  for (const folder of ['a-0', 'b-0']) {
    const log = (await readdir(join(dataDir, folder))).find(name => name.endsWith('.log'))!
    await writeFile(join(dataDir, folder, log), Buffer.alloc(40, 1), { flag: 'r+' })
  }
  expect(await runWithoutReader(['check', dataDir])).toBe(1)
})

test('a command that prints between its changes makes all of them, although nobody reads that', async () => {
  await using broker = await createBroker({
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  })
  const line = 'kafka-tool kafka-acls --add --allow-principal User:app --consumer --topic t --group g'
  expect(await runWithoutReader([...line.split(' '), '--bootstrap-server', broker.address])).toBe(0)
  const { lines } = await runCommand(['acl', 'list', '--json'], { env: broker.env })
  expect(JSON.parse(lines[0]!)).toHaveLength(3)
})

test.each([
  'consume t',
  'kafka-tool kafka-console-consumer --topic t --from-beginning --bootstrap-server BROKER',
  'kv watch key --rev 1',
  'kv elect --listen election',
])('%s ends with its reader', async line => {
  await using broker = await createBroker({ topics: ['t'], kv: true })
  await broker.produce('t', { value: 'value' })
  for (const key of ['key', 'election/1']) await broker.kv.put(key, 'value')
  expect(await runWithoutReader(line.replace('BROKER', broker.address).split(' '), broker.env)).toBe(0)
})

test.runIf(existsSync('/dev/full'))(
  'a command fails with a message if its output cannot be stored',
  async () => {
    await using full = await open('/dev/full', 'w')
    const { status, stderr } = spawnSync(process.execPath, ['bin/loggerhead.js', '--help'], {
      stdio: ['ignore', full.fd, 'pipe'],
    })
    expect([status, String(stderr)]).toEqual([
      1,
      expect.stringMatching(/^loggerhead: cannot write .*ENOSPC.*\n$/),
    ])
  },
)

test('many writes that wait for a slow reader cause no warning', async () => {
  await using broker = await createBroker({ topics: [{ name: 't', partitions: 40 }] })
  const args = ['bin/loggerhead.js', 'produce', 't', '--json', '--num', '40000', '-b', broker.address]
  const producing = promisify(execFile)(process.execPath, args, { maxBuffer: Infinity })
  producing.child.stdin!.end('value\n')
  expect((await producing).stderr).toBe('')
})
