/**
 * An operator who backs up a node while the faults happen, and restores the cluster from it at the end of the
 * run. A backup that fails, or that is not of one moment, is made again.
 */
import { type Clock, pause } from '../../src/base/clock.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { BackupWitness, type Promised } from '../support/checkers/backup-witness.ts'
import {
  backUpHost,
  drawOwnNumbers,
  type KeptBackup,
  recoverPartitions,
  restoreHost,
} from '../support/fixtures/simulated-restore.ts'
import type { ClusterClients } from './cluster-clients.ts'
import { type ClusterNode, type ClusterNodes, DIRECTORIES } from './cluster-nodes.ts'
import { FAULTS_MS } from './fault-plan.ts'
import type { Scene, Workload } from './workload.ts'

const REST_MS = 60
const POLL_MS = 100
const ATTEMPTS_MAX = 20
const RESTORE_MS = 30_000

export class BackupOperator {
  readonly counts = { restores: 0 }
  readonly #nodes: ClusterNodes
  readonly #clients: ClusterClients
  readonly #node: ClusterNode
  readonly #workloads: readonly Workload[]
  /** The checks of the workloads for the backup that has succeeded. */
  #checks: (() => Promise<unknown>)[] = []
  readonly #beginMs: number
  readonly #fail: (text: string) => void
  #made: { client: KafkaClient; witness: BackupWitness; promised: Promised; backup: KeptBackup } | undefined

  constructor({ nodes, clients, random, fail }: Scene, workloads: readonly Workload[]) {
    this.#workloads = workloads
    this.#nodes = nodes
    this.#clients = clients
    this.#node = nodes.all[random.below(nodes.all.length)]!
    this.#beginMs = random.below(FAULTS_MS)
    this.#fail = fail
  }

  /** Resolves when there is a backup, and the clients that watch it have stopped. */
  async run(): Promise<void> {
    const client = await this.#clients.connect('witness')
    const witness = new BackupWitness(client, REST_MS)
    await Promise.all([witness.start(), pause(this.#nodes.clock, this.#beginMs)])
    let reason = ''
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.#made; attempt++) {
      while (!this.#node.broker) await pause(this.#nodes.clock, POLL_MS)
      const { promised } = witness
      const calledAt = this.#nodes.clock.mono()
      const checks = this.#workloads.flatMap(workload => workload.atBackup?.() ?? [])
      const backup = await tryBackup(this.#node, this.#nodes.clock, this.#fail)
      const times = { calledAt, answeredAt: this.#nodes.clock.mono() }
      this.#checks = checks.map(check => () => check(times))
      if (typeof backup === 'string') reason = backup
      else this.#made = { client, witness, promised, backup }
      await pause(this.#nodes.clock, typeof backup === 'string' ? 5 * POLL_MS : 0)
    }
    if (!this.#made) this.#fail(`no backup has succeeded: ${reason}`)
    await witness.stop()
  }

  /** Loses all disks, builds the cluster again from the backup, and lets the clients look at it. */
  async restore(): Promise<void> {
    const { client, witness, promised, backup } = this.#made!
    const { all, clock } = this.#nodes
    await witness.drawNumbers(await drawOwnNumbers(this.#node.broker!))
    await witness.beginTransactions()
    this.#nodes.stop(all, true, 10 * RESTORE_MS)
    for (const { host } of all) host.loseDisk()
    await restoreHost(this.#node.host, backup)
    this.#nodes.start(this.#node)
    const end = clock.mono() + RESTORE_MS
    const findReason = () => recoverPartitions(client).catch(String)
    for (let reason = await findReason(); reason || !this.#node.broker; reason = await findReason()) {
      if (clock.mono() > end) return this.#fail(`after the restore: ${reason}`)
      await pause(clock, POLL_MS)
    }
    for (const node of all) this.#nodes.start(node)
    while (all.some(({ broker }) => !broker)) await pause(clock, POLL_MS)
    const [fault] = await witness.findFaults(promised, await drawOwnNumbers(this.#node.broker!))
    if (fault) this.#fail(`after the restore: ${fault}`)
    for (const check of this.#checks) await check()
    this.counts.restores++
  }
}

/** Resolves with a backup, or with the reason why there is none. */
export async function tryBackup(
  node: ClusterNode,
  clock: Clock,
  fail: (text: string) => void,
): Promise<KeptBackup | string> {
  const { host, change } = node
  let outcome: KeptBackup | string | undefined
  backUpHost(host, DIRECTORIES).then(
    backup => {
      const { damaged, flaws, wasRunning } = backup
      // An operator's mistake may have damaged the original, until its replica is replaced.
      const damage = damaged[0] && `it is damaged: ${JSON.stringify(damaged[0])}`
      outcome = damage ?? flaws[0] ?? (wasRunning ? backup : 'the broker was stopped')
    },
    error => {
      if (!/ENOSPC|disk is full|could not be written/.test(error.message) && node.change === change)
        fail(`a backup has failed: ${error.stack}`)
      outcome = error.message
    },
  )
  while (outcome === undefined && node.change === change) await pause(clock, POLL_MS)
  return outcome ?? 'the node has failed'
}
