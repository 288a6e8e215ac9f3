/**
 * An operator who saves a cluster with tiered topics during the faults, and restores it at the end.
 *
 *     a copy of one broker ─► the cluster goes on ─► the bucket is kept ─► … ─► all disks are lost
 *
 * The restore gets the kept bucket. With a copy, it ends with `remote adopt`; without one, it is `remote
 * restore`. Each topic must then have every record that the copy or the bucket has, with the outcome that
 * its transaction has had.
 */
import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { restoreCluster } from '../../../src/cli/restore/restore.ts'
import { adoptBucket } from '../../../src/client/admin/adoption.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { PartitionFetcher } from '../../../src/client/partition-fetcher.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import type { BatchRecord } from '../../../src/protocol/record.ts'
import { repairCopy } from '../../../src/storage/directory/restore-copy.ts'
import type { MemoryObjectStore } from '../../support/fakes/memory-object-store.ts'
import { recoverPartitions, restoreHost } from '../../support/fixtures/simulated-restore.ts'
import { runAlterCommand } from '../../support/fixtures/tier-fixture.ts'
import { restoreSnapshot, takeSnapshot } from '../../support/harness/simulation/operator.ts'
import { tryBackup } from '../backup-operator.ts'
import { type ClusterNode, DIRECTORIES } from '../cluster-nodes.ts'
import { FAULTS_MS, FOUNDERS } from '../fault-plan.ts'
import { findUnready } from '../rollout.ts'
import type { FindReason, Scene } from '../workload.ts'
import { archiveOf } from './bucket-watch.ts'
import { textOf } from './committed-log.ts'
import { SUBSCRIBED } from './subscribers.ts'
import type { Witness, Witnessed } from './witness.ts'

export const RESTORE_KINDS = ['bucket', 'backup', 'disk snapshot'] as const
export type RestoreKind = (typeof RESTORE_KINDS)[number]

export const SNAPSHOT_INTERVAL_MS = 1_000
/** Days have passed, and the records of `trimmed` would expire at once. */
const UNLIMITED = new Map(['retention.ms', 'retention.bytes'].map(name => [name, '-1']))
const ADVICE_MAX = 20
const POLL_MS = 200
const START_MS = 30_000

/** The copy of a broker's folders. */
interface Copy {
  /** For each topic, the offsets before which the copy must have all records, and may have any. */
  readonly ends: ReadonlyMap<string, { least: number; most: number }>
  putBack(): Promise<void>
}

type Parts = Pick<Scene, 'simulation' | 'nodes' | 'random' | 'connect' | 'until' | 'fail'>

export class Restorer {
  readonly kind: RestoreKind
  /** The numbers of records that the restore has brought back, and of those that the copy did not have. */
  readonly counts = { records: 0, fromBucket: 0 }
  /** The restored state of the groups is from a moment between these two. */
  stateTimes = { fromMs: 0, toMs: 0 }
  /** Why there is no copy yet. */
  lastError = 'none'
  readonly #fixture: Parts
  readonly #witness: Witness
  readonly #random: Random
  readonly #bucket: MemoryObjectStore
  readonly #node: ClusterNode
  #copy: Copy | undefined
  #objects: Map<string, Buffer> | undefined

  constructor(kind: RestoreKind, fixture: Parts, witness: Witness) {
    this.kind = kind
    this.#fixture = fixture
    this.#witness = witness
    this.#random = fixture.random
    this.#bucket = fixture.simulation.bucket
    this.#node = fixture.nodes.machines[this.#random.below(fixture.nodes.machines.length)]!
  }

  /** Runs beside the faults. In some runs, it leaves the bucket to `saveAtRest`. */
  async save(): Promise<void> {
    const { clock } = this.#fixture.nodes
    await pause(clock, this.#random.below(FAULTS_MS))
    while (this.kind !== 'bucket' && !this.#copy) await this.#tryCopy().then(() => pause(clock, POLL_MS))
    if (this.#random.below(3) === 0) return
    await pause(clock, this.#copy ? this.#random.below(FAULTS_MS / 2) : 0)
    this.#keepBucket(0)
  }

  /** Keeps the bucket of a quiet cluster, whose next snapshot must have all that the groups have done. */
  async saveAtRest(): Promise<void> {
    if (this.#objects) return
    const { clock } = this.#fixture.nodes
    const quietSince = clock.mono()
    await pause(clock, 3 * SNAPSHOT_INTERVAL_MS)
    this.#keepBucket(quietSince)
  }

  /** Loses all disks, and starts the founders again: on the copy, or as an empty cluster. */
  async replaceCluster(): Promise<void> {
    const { nodes, until, connect } = this.#fixture
    nodes.keepDown(nodes.machines)
    for (const node of nodes.machines) {
      node.host.loseDisk()
      node.isPresent = node.id <= FOUNDERS.length
    }
    await pause(nodes.clock, 100) // for the requests that are on their way
    this.#bucket.afterChange = undefined
    this.#bucket.objects.clear()
    for (const [name, bytes] of this.#objects!) this.#bucket.objects.set(name, bytes)
    let recover: FindReason = () => undefined
    if (this.#copy) {
      await this.#copy.putBack()
      nodes.start(this.#node)
      const client = await connect('recoverer')
      recover = () => recoverPartitions(client).catch(String)
      await until(START_MS, recover)
    }
    for (const node of nodes.all) nodes.start(node)
    await until(START_MS, async () => {
      const reason = nodes.all.map(findUnready).find(Boolean)
      // An early client may have created a topic on the brokers that were lost.
      if (reason?.includes('run: loggerhead cluster recover')) await recover()
      return reason
    })
  }

  /** Brings back what the bucket has. */
  async restore(): Promise<void> {
    const client = await this.#fixture.connect('restorer')
    const [problem] = this.#copy ? await this.#adopt(client) : await this.#restoreFromBucket(client)
    if (problem) this.#fixture.fail(`the restore from a ${this.kind} has failed: ${problem}`)
  }

  /** Compares the restored topics with their logs. */
  async check(): Promise<void> {
    const client = await this.#fixture.connect('restored records')
    for (const topic of this.#topics) {
      const fault = await this.#findFault(client, this.#witness.first(topic))
      if (fault) this.#fixture.fail(`after the restore of ${topic} from a ${this.kind}: ${fault}`)
    }
  }

  /** The other topics may be in the middle of a purge, or have expired. */
  get #topics(): string[] {
    return this.#copy ? SUBSCRIBED : [...SUBSCRIBED, 'trimmed']
  }

  #keepBucket(fromMs: number): void {
    this.#fixture.simulation.note('the bucket is kept')
    this.#objects = new Map(this.#bucket.objects)
    if (!this.#copy) this.stateTimes = { fromMs, toMs: this.#fixture.nodes.clock.mono() }
  }

  async #tryCopy(): Promise<void> {
    if (!this.#node.broker) return
    const { clock } = this.#fixture.nodes
    const logs = SUBSCRIBED.map(topic => this.#witness.first(topic).log)
    const [fromMs, stable] = [clock.mono(), logs.map(log => log.stableOffset)]
    const putBack = this.kind === 'backup' ? await this.#backUp() : this.#takeSnapshot()
    if (!putBack) return
    this.#fixture.simulation.note(`there is a ${this.kind} of node ${this.#node.id}`)
    this.stateTimes = { fromMs, toMs: clock.mono() }
    const ends = SUBSCRIBED.map(
      (topic, at) => [topic, { least: stable[at]!, most: logs[at]!.endOffset }] as const,
    )
    this.#copy = { ends: new Map(ends), putBack }
  }

  async #backUp(): Promise<Copy['putBack'] | undefined> {
    const backup = await tryBackup(this.#node, this.#fixture.nodes.clock, this.#fixture.fail)
    if (typeof backup !== 'string') return () => restoreHost(this.#node.host, backup)
    this.lastError = backup
    return undefined
  }

  #takeSnapshot(): Copy['putBack'] {
    const { host } = this.#node
    const snapshot = takeSnapshot(host)
    return async () => {
      restoreSnapshot(host, snapshot)
      const { disk, clock } = host.boot()
      for (const root of DIRECTORIES) await repairCopy({ disk, clock, root, isSurelyCopy: true })
    }
  }

  /**
   * Returns the refusals. Older settings are changed as advised, and refusals of topics whose records the
   * original has deleted are overruled.
   */
  async #adopt(client: KafkaClient, isForced = false, followed = 0): Promise<string[]> {
    const refused = (await adoptBucket(client, { isForced })).filter(one => one.outcome instanceof KafkaError)
    const advice = refused.map(({ outcome }) => String(outcome)).find(text => text.includes('topic alter'))
    if (advice && followed < ADVICE_MAX) {
      await client.retry(() => runAlterCommand(client, advice))
      return this.#adopt(client, isForced, followed + 1)
    }
    const final = refused.filter(({ topic }) => isForced || SUBSCRIBED.includes(topic))
    if (refused.length > 0 && final.length === 0) return this.#adopt(client, true)
    return final.map(({ topic, outcome }) => `${topic}: ${outcome}`)
  }

  async #restoreFromBucket(client: KafkaClient): Promise<string[]> {
    const [source, target] = [this.#bucket.open(), this.#bucket.open()]
    const { problems } = await restoreCluster({ client, source, target, configs: UNLIMITED })
    return problems
  }

  async #findFault(client: KafkaClient, seen: Witnessed): Promise<string | undefined> {
    const { topic, log } = seen
    const place = { topic, partition: 0 }
    const archive = archiveOf(seen, this.#objects!)
    const id = await archive.newestMark()
    const { startOffset: from = 0, endOffset: uploaded = 0 } = id === '' ? {} : await archive.manifest(id)
    const { least = 0, most = 0 } = this.#copy?.ends.get(topic) ?? {}
    const [to, horizon] = [Math.max(uploaded, least), Math.max(uploaded, most)]
    const [start] = await requireOffsets(client, [place], OffsetSpec.START)
    if (start !== from) return `it begins at ${start}, and not at ${from}`
    for (const isolation of ['read-uncommitted', 'read-committed'] as const) {
      const [endOffset] = await requireOffsets(client, [place], OffsetSpec.END, isolation)
      const all: BatchRecord[] = []
      const reader = new PartitionFetcher(client, [{ ...place, offset: from, endOffset: endOffset! }], {
        isolation,
      })
      for await (const batch of reader.batches()) all.push(...batch.records)
      const records = all.filter(({ offset }) => offset < to)
      this.counts.records += records.length
      this.counts.fromBucket += records.filter(({ offset }) => offset >= most).length
      const isCommitted = isolation === 'read-committed'
      const difference = log.findDifference({ from, to, records, isCommitted, horizon })
      if (difference) return `with ${isolation}, ${difference}`
      const unsaved = all.slice(records.length).find(record => {
        const outcome = log.outcomeOf(record)
        return this.#copy ? isCommitted && outcome === 'aborted' : outcome !== undefined
      })
      if (unsaved) return `with ${isolation}, ${textOf(unsaved)} is not expected`
    }
    return undefined
  }
}
