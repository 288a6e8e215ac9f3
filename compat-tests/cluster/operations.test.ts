/**
 * Carries out the procedures of docs/guides/operations.md with real processes, while a client writes: a
 * single broker becomes three, and a fourth one joins and leaves.
 *
 * The other procedures of that page and of disaster-recovery.md have their own tests:
 *
 *     Reassign partitions           moves.test.ts
 *     Replace a broker              src/cluster/membership/bootstrap.test.ts
 *     Replace a failed disk         src/cluster/membership/bootstrap.test.ts, src/cluster/repair/lost-directory.test.ts
 *     Recover from a lost majority  src/cli/commands/cluster/recover.test.ts, src/cluster/membership/growing.test.ts
 *     Secure a running cluster      securing.test.ts
 *     Upgrading                     upgrade.test.ts, src/cluster/membership/rolling-upgrade.test.ts
 *     Racks                         src/cluster/controller/placement.test.ts, replicas.test.ts
 *     Backup and restore            src/cli/commands/cluster/recover.test.ts
 */
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import {
  freePorts,
  type Launched,
  launch,
  run,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { kcatRead } from '../kcat/client.ts'
import { runTool } from '../support/tool-machine.ts'
import { startKafkajs } from './producers.ts'

const program = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))

test('a single broker becomes a cluster, and another broker joins and leaves, while a client writes', {
  timeout: 300_000,
}, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-operations-'))
  // The cluster needs eight neighbouring ports, and those that are 10,000 higher.
  const port = await freePorts([0, 1, 2, 3, 4, 5, 6, 7].flatMap(distance => [distance, distance + 10_000]))
  const ports = [
    `--port=${port}`,
    `--http-port=${port + 4}`,
    '--set=loggerhead.kv.listeners=',
    '--set=loggerhead.schemas.listeners=',
  ]
  const bootstrap = [0, 1, 2].map(index => `localhost:${port + index}`).join()
  const command = (...args: string[]) =>
    runOrThrow(process.execPath, [program, ...args, '-b', bootstrap], { timeoutMs: 120_000 })
  const whenReady = (brokers: number) =>
    until(`${brokers} brokers`, async () => {
      const { stdout } = await run(process.execPath, [
        program,
        'cluster',
        'health',
        '--json',
        '-b',
        bootstrap,
      ])
      const { healthy, brokers: ids } = JSON.parse(stdout || '{}')
      return healthy && ids.length === brokers
    })
  let running: Launched | undefined
  const start = async (brokers: number | null, ...args: string[]) => {
    running?.kill('SIGTERM')
    await running?.ended
    if (args.includes('--nodes'))
      await rename(join(folder, 'data'), join(folder, 'cluster/1')).catch(() => {})
    running = launch(process.execPath, [program, 'start', ...ports, ...args], join(folder, 'log'), {
      cwd: folder,
    })
    if (brokers !== null) await whenReady(brokers)
  }
  try {
    await start(1, '--data', 'data')
    await command('topic', 'create', 'orders', '-p', '3')
    // All brokers restart together. On a slow machine, that takes longer than kafkajs retries by default.
    const writing = await startKafkajs(bootstrap, 'orders', { retry: { retries: 60, maxRetryTime: 1_000 } })
    await mkdir(join(folder, 'cluster'))
    await start(3, '--nodes', '3', '--data', 'cluster')
    await command('cluster', 'balance', '--replicas', '3', '--yes')
    await start(4, '--nodes', '4', '--data', 'cluster')
    await command('cluster', 'balance', '--yes')
    await command('cluster', 'balance', '--without', '4', '--yes')
    const { acknowledged, errors } = await writing.stop()
    expect(errors).toEqual([])

    // The fourth broker counts as unreachable until the cluster is told to forget it.
    await start(null, '--nodes', '3', '--data', 'cluster')
    const unregister = ['unregister', '--bootstrap-server', bootstrap, '--id', '4']
    expect(await runTool(bootstrap, 'kafka-cluster', unregister)).toMatchObject({ code: 0 })
    await whenReady(3)
    const read = new Set((await kcatRead(bootstrap, 'orders')).map(({ payload }) => payload))
    expect(acknowledged.length).toBeGreaterThan(20)
    expect(acknowledged.filter(value => !read.has(value))).toEqual([])
  } finally {
    running?.kill('SIGTERM')
    await running?.ended
    await rm(folder, { recursive: true, force: true })
  }
})
