/**
 * Backs up a node under load, and builds the cluster again from the backup, with the commands of
 * `docs/guides/backup.md`. Another node is killed when the backup begins. The clients live through the
 * restore.
 */
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { BackupWitness } from '../support/checkers/backup-witness.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { type Cluster, host, killAll, startAll } from '../support/harness/cluster/cluster.ts'
import { createLoggerhead } from '../support/harness/cluster/loggerhead-cluster.ts'
import type { Draw } from '../support/harness/draw.ts'
import { runOrThrow, sleep, until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'

const checkoutCommand = join(import.meta.dirname, '../../bin/loggerhead.js')
/** Few internal partitions make the restore quick. */
const settings = { 'offsets.topic.num.partitions': '2', 'transaction.state.log.num.partitions': '2' }

export interface RestoreOptions {
  readonly draw: Draw
  readonly report: Report
  /** A new folder for the nodes and the backup. */
  readonly folder: string
  /** Number of times that the same backup is restored. */
  readonly restores: number
  readonly command?: string | undefined
}

/** Plays this on a cluster of its own, because a restore loses what other clients have written. */
export async function backUpAndRestore(options: RestoreOptions): Promise<boolean> {
  const { folder, command, report } = options
  await mkdir(folder)
  const cluster = await createLoggerhead({
    folder,
    count: 3,
    hasDisk: false,
    hasProxies: false,
    settings,
    command,
  })
  try {
    const problems = await play(cluster, options)
    report.judge('a restored backup is of one moment, and no number is used twice', problems)
    return problems.length === 0
  } finally {
    await cluster.end()
  }
}

async function play({ nodes }: Cluster, options: RestoreOptions): Promise<string[]> {
  const { draw, folder, restores, command = checkoutCommand } = options
  const run = (...args: string[]) => runOrThrow(process.execPath, [command, ...args], { timeoutMs: 120_000 })
  const first = draw(nodes.length)
  const [node, other] = [nodes[first]!, nodes[(first + 1) % nodes.length]!]
  const backup = join(folder, 'backup')
  await startAll(nodes)
  const addresses = nodes.map(({ port }) => ({ host, port }))
  return withClient(addresses, async client => {
    const witness = new BackupWitness(client)
    await witness.start()
    await until('some transactions', () => witness.promised.transactions.length >= 10, 60_000)
    const { promised } = witness
    await Promise.all([
      run('backup', backup, '--data', node.logFolder),
      sleep(draw(1_000)).then(() => other.kill()),
    ])
    await witness.stop()
    const problems: string[] = []
    for (let count = 0; count < restores; count++) {
      await witness.drawNumbers()
      await witness.beginTransactions()
      await killAll(nodes)
      for (const { logFolder } of nodes) await rm(logFolder, { recursive: true, force: true })
      await run('restore', backup, '--data', node.logFolder)
      await startAll(nodes)
      await run('cluster', 'health', '--exit-when-healthy', '--timeout', '100', '-b', `${host}:${node.port}`)
      problems.push(...(await witness.findFaults(promised)))
    }
    return problems
  })
}
