/**
 * Plays one round: a new topic, load, a number of faults, and a verdict on everything that the clients have
 * seen. The nodes are stopped at the end, because their files are compared. A soak spares one node.
 */

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Address } from '../../src/base/network.ts'
import {
  GROUP_TOPIC,
  KV_TOPIC,
  SCHEMAS_TOPIC,
  SHARE_STATE_TOPIC,
} from '../../src/protocol/internal/topic-names.ts'
import { Onlooker, onlookerPromises } from '../support/clients/onlooker.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { type Cluster, type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import type { Draw } from '../support/harness/draw.ts'
import { goMissing } from '../support/harness/go.ts'
import { sleep, until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { checkEvents, eventPromises } from '../workloads/events/checker.ts'
import { countsOf as countEvents } from '../workloads/events/history.ts'
import { EventWorkload } from '../workloads/events/workload.ts'
import { checkKvHistory, kvPromises } from '../workloads/kv/checker.ts'
import type { KvHistory } from '../workloads/kv/history.ts'
import { environmentOf, withBus, withRegistry } from '../workloads/process-environment.ts'
import { recordPromises } from '../workloads/records/promises.ts'
import { checkSchemas, schemaPromises } from '../workloads/schemas/checker.ts'
import { countsOf as countSchemas } from '../workloads/schemas/history.ts'
import { SchemaWorkload } from '../workloads/schemas/workload.ts'
import { checkWorkers, workerPromises } from '../workloads/workers/checker.ts'
import { countsOf } from '../workloads/workers/history.ts'
import { WorkerWorkload } from '../workloads/workers/workload.ts'
import { AccessChurn } from './access-churn.ts'
import { type FaultTimes, reasonForVoid } from './ack-times.ts'
import { anyNode, faults, type Scene, seconds } from './faults.ts'
import { checkMetadata, metadataPromises } from './metadata-checker.ts'
import { emptyMetadataHistory } from './metadata-history.ts'
import { askEach, listRulesOf, listTopicsOf, readReplica, waitForReplicas } from './read-back.ts'
import { findDisagreements } from './store/second-opinion.ts'
import { StoreWorkload } from './store/store-workload.ts'
import { StoredLoad, storedPromises } from './stored-load.ts'
import { TopicChurn } from './topic-churn.ts'
import { light, Workload } from './workload.ts'

/** The time in which a healthy cluster must serve all partitions and groups again. */
const recoveryMs = 60_000
/** The time in which every node must know the same topics and access rules, once there are no more faults. */
const settleMs = 10_000

/**
 * The longest time between two faults. Before this time begins, every partition has acknowledged records
 * again.
 */
const pauseMsMax = 500

/** The clients of a soak are many, so most of them rest this many times as long. */
const soakPace = 3

interface PlayedFault extends FaultTimes {
  readonly what: string
  /** The longest time without an acknowledgement, in words. */
  pause: string
}

/** Returns a time of the monotonic clock in milliseconds since 1970. */
const wallTime = (ms: number) => Math.round(performance.timeOrigin + ms)

interface RoundOptions {
  readonly draw: Draw
  readonly report: Report
  /** Whether the regions of the key-value store split, merge and move. */
  readonly hasRegions?: boolean
  /** Adds a tiered topic, clients of S3, NBD and NFS, and somebody at the console. */
  readonly soak?: {
    /** A node whose process must outlive the round. */
    readonly spared: ClusterNode | undefined
    /** Lets all nodes run again after a fault has failed, so that the clients can end. */
    recover(): Promise<void>
  }
}

export class Round {
  readonly #cluster: Cluster
  readonly #draw: Draw
  readonly #report: Report
  readonly #addresses: readonly Address[]
  readonly #workload: Workload
  readonly #metadata = emptyMetadataHistory()
  readonly #topics: TopicChurn
  /** Undefined in a soak: with access rules, S3 would demand signatures. */
  readonly #rules: AccessChurn | undefined
  /** Undefined if the cluster has no key-value store. */
  readonly #store: StoreWorkload | undefined
  /** Undefined for Apache Kafka, which drops a dead letter that it cannot write. */
  readonly #workers: WorkerWorkload | undefined
  /** Undefined for Apache Kafka, which has no schema registry. */
  readonly #schemas: SchemaWorkload | undefined
  /** Undefined for Apache Kafka, which has no event bus. */
  readonly #events: EventWorkload | undefined
  readonly #stored: StoredLoad | undefined
  readonly #onlooker: Onlooker | undefined
  readonly #soak: RoundOptions['soak']
  readonly #played: PlayedFault[] = []

  constructor(cluster: Cluster, number: number, { draw, report, hasRegions, soak }: RoundOptions) {
    this.#soak = soak
    this.#cluster = cluster
    this.#draw = draw
    this.#report = report
    this.#addresses = cluster.nodes.map(({ port }) => ({ host, port }))
    this.#workload = new Workload(this.#addresses, `load-${number}`, soak && light)
    const made = { prefix: `made-${number}`, history: this.#metadata }
    this.#topics = new TopicChurn(this.#addresses, made)
    if (!soak) this.#rules = new AccessChurn(this.#addresses, made)
    const endpoints = cluster.nodes.flatMap(({ storePort }) => (storePort ? `${host}:${storePort}` : []))
    if (endpoints.length > 0) this.#store = new StoreWorkload(endpoints, `load-${number}`, draw, hasRegions)
    if (cluster.kind !== 'loggerhead') return
    const stage = { ...environmentOf(this.#addresses), pace: soak ? soakPace : 1 }
    this.#workers = new WorkerWorkload(stage, `jobs-${number}`)
    this.#schemas = new SchemaWorkload(withRegistry(stage, cluster.nodes), `checked-${number}`)
    this.#events = new EventWorkload(withBus(stage, cluster.nodes), `orders-${number}`)
    if (!soak) return
    this.#stored = new StoredLoad(cluster.nodes, number)
    this.#onlooker = new Onlooker()
  }

  /** The faults with their times, which have the form of the times in the logs of the nodes. */
  get faultLines(): string[] {
    return this.#played.map(
      ({ what, beganMs, healedMs, pause }) =>
        `${wallTime(beganMs)} to ${wallTime(healedMs)}: ${what}; longest pause in ${pause}`,
    )
  }

  /** Plays the faults. The cluster must be running, and is stopped afterwards. */
  async play(plan: readonly string[], folder: string): Promise<boolean> {
    const { checker, logs, times } = this.#workload
    const hasPlayedAll = (await this.#start()) && (await this.#playFaults(plan))
    const reason =
      reasonForVoid(times, this.#played) ?? (this.#store && reasonForVoid(this.#store.times, this.#played))
    if (reason) this.#report.fail('VOID: this run says nothing about the cluster', [reason])
    const problems = await this.#collect().catch(error => [messageOf(error)])
    this.#report.judge('the cluster serves everything after the last fault, and stops', problems)
    const isWhole = problems.length === 0 && !reason && hasPlayedAll
    const areRecordsRight = this.#judge(recordPromises, checker.verdict)
    const promised = this.#rules ? metadataPromises : { topics: metadataPromises.topics }
    const isRight = this.#judge<'topics'>(promised, checkMetadata(this.#metadata)) && areRecordsRight
    const areKeysRight = !this.#store || (await this.#judgeKeys(this.#store.history))
    const areJobsRight = !this.#workers || this.#judge(workerPromises, checkWorkers(this.#workers.history))
    const areSchemasRight = !this.#schemas || this.#judge(schemaPromises, checkSchemas(this.#schemas.history))
    const areEventsRight =
      !this.#events || this.#judge(eventPromises, checkEvents(this.#events.history, { mayCopyAgain: true }))
    const isStoredRight = !this.#stored || this.#judge(storedPromises, this.#stored.verdict)
    const isConsoleRight = !this.#onlooker || this.#judge<'problems'>(onlookerPromises, this.#onlooker)
    this.#printCounts()
    const areServicesRight = areKeysRight && areJobsRight && areSchemasRight && areEventsRight
    const isGood = isWhole && isRight && areServicesRight && isStoredRight && isConsoleRight
    const seen = {
      ...this.#metadata,
      records: checker,
      logs,
      store: this.#store?.history,
      workers: this.#workers?.history,
      schemas: this.#schemas?.history,
      events: this.#events?.history,
    }
    if (!isGood) await writeFile(join(folder, `${this.#workload.topic}.json`), JSON.stringify(seen))
    return isGood
  }

  /** Waits for every workload even if one fails, so that all of them can be stopped. */
  async #start(): Promise<boolean> {
    await Promise.all([this.#topics.deleteAll(), this.#rules?.deleteAll()])
    const outcomes = await Promise.allSettled([
      this.#startRecords(),
      this.#store?.start(recoveryMs),
      this.#startWorkers(),
      this.#startSchemas(),
      this.#events?.start(),
      this.#stored?.start(),
    ])
    this.#onlooker?.start(this.#cluster.nodes, this.#workload.topic)
    const problems = outcomes.flatMap(one => (one.status === 'rejected' ? messageOf(one.reason) : []))
    if (problems.length > 0) this.#report.fail('the clients start', problems)
    return problems.length === 0
  }

  async #playFaults(plan: readonly string[]): Promise<boolean> {
    for (const name of plan) {
      const play = (topics: readonly string[] = []) => this.#playFault(name, topics)
      const failed = (error: unknown) => this.#report.fail(`before ${name}`, [messageOf(error)])
      if (!(await (this.#stored?.during(name, play).catch(failed) ?? play()))) return false
    }
    return true
  }

  async #startRecords(): Promise<void> {
    await this.#workload.start()
    const { topic, partitions } = this.#workload
    this.#metadata.topics.push({
      topic,
      action: 'create',
      partitions: partitions.length,
      outcome: 'acknowledged',
    })
  }

  /** The faults move the topics of the workers, so these must exist before. */
  async #startWorkers(): Promise<void> {
    const workers = this.#workers
    if (!workers) return
    await workers.start()
    await until('the first delivery to a worker', () => workers.history.deliveries.length > 0, recoveryMs)
  }

  /** The faults move `_schemas` too, and the first registration creates it. */
  async #startSchemas(): Promise<void> {
    const schemas = this.#schemas
    if (!schemas) return
    await schemas.start()
    await until('the first record with a schema', () => schemas.history.sends.length > 0, recoveryMs)
  }

  async #stopWorkers(): Promise<void> {
    const workers = this.#workers
    if (!workers) return
    workers.settle()
    const isSettled = () => !workers.findUnsettled()
    const unsettled = await until('the workers', isSettled, recoveryMs).then(
      () => {},
      () => workers.findUnsettled(),
    )
    await workers.stop()
    await workers.readLogs()
    if (unsettled) throw new Error(unsettled)
  }

  /** The checker names what has not arrived in time. */
  async #stopEvents(): Promise<void> {
    const events = this.#events
    if (!events) return
    await events.settle()
    const isSettled = async () => !(await events.findUnsettled())
    await until('the events', isSettled, recoveryMs).catch(() => {})
    await events.stop()
    await events.readLogs()
  }

  async #judgeKeys(history: KvHistory): Promise<boolean> {
    const isRight = this.#judge(kvPromises, checkKvHistory(history))
    const agreement = 'keys: porcupine, another checker, finds the same operations linearizable'
    if (goMissing) this.#report.skip(agreement, goMissing)
    const disagreements = goMissing ? [] : await findDisagreements(history)
    if (!goMissing) this.#report.judge(agreement, disagreements)
    return isRight && disagreements.length === 0
  }

  /** Reports whether each promise was kept. Returns whether all were. */
  #judge<Kind extends string>(
    promised: Readonly<Record<Kind, string>>,
    verdict: Readonly<Record<Kind, readonly string[]>>,
  ): boolean {
    const kinds = Object.keys(promised) as Kind[]
    for (const kind of kinds) this.#report.judge(promised[kind], verdict[kind])
    return kinds.every(kind => verdict[kind].length === 0)
  }

  async #playFault(name: string, topics: readonly string[]): Promise<boolean> {
    const { times } = this.#workload
    const before = times.records
    const beganMs = performance.now()
    const changes = Promise.all([this.#topics.next(), this.#rules?.next()])
    let what = name
    try {
      what = `${name}: ${await faults[name]!.play(this.#sceneOf(name, topics))}`
      const healedMs = performance.now()
      const played: PlayedFault = { what, beganMs, healedMs, pause: 'every partition until the end' }
      this.#played.push(played)
      await Promise.all([this.#workload.progress(recoveryMs), this.#store?.progress(recoveryMs)])
      await changes
      const ended = await Promise.all(this.#cluster.nodes.map(node => node.unwantedEnd()))
      const problem = ended.find(end => end !== undefined)
      if (problem) throw new Error(problem)
      const pause = times.longestPause(beganMs, performance.now())
      const pauseMs = pause.endedMs - pause.beganMs
      played.pause = `${pause.partition}: ${seconds(pauseMs)} from ${wallTime(pause.beganMs)}`
      const records = times.records - before
      this.#report.pass(`${what}; ${records} records acknowledged, longest pause ${seconds(pauseMs)}`)
      await sleep(this.#draw(pauseMsMax))
      return true
    } catch (error) {
      this.#report.fail(what, [messageOf(error)])
      await this.#soak?.recover()
      return false
    }
  }

  #sceneOf(name: string, moreTopics: readonly string[]): Scene {
    const { topic, partitions } = this.#workload
    const topics = this.#store ? [topic, KV_TOPIC] : [topic]
    const spared = faults[name]!.restarts === 'none' ? undefined : this.#soak?.spared
    const fixture = { cluster: this.#cluster, draw: this.#draw, spared }
    return {
      ...fixture,
      // The key-value store is on all nodes, so its topic cannot move.
      topics: [
        topic,
        GROUP_TOPIC,
        ...(this.#workers ? [this.#workers.topic, SHARE_STATE_TOPIC] : []),
        ...(this.#schemas ? [SCHEMAS_TOPIC] : []),
        ...(this.#events ? [this.#events.topic] : []),
        ...(this.#stored?.topics ?? []),
        ...moreTopics,
      ],
      findLeader: async () => {
        const rotating = new RotatingClient(this.#addresses)
        const found = await rotating.client.refresh(topics).catch(() => [])
        rotating.renew()
        const leaders = found.flatMap(one => one.partitions.map(({ leader }) => leader))
        const leader = leaders[this.#draw(partitions.length + topics.length - 1)]
        return this.#cluster.nodes.find(node => node.id === leader && node !== spared) ?? anyNode(fixture)
      },
    }
  }

  /** Ends the load, and adds everything that is in the cluster to the history. Returns problems. */
  async #collect(): Promise<string[]> {
    const { checker, logs, topic, partitions } = this.#workload
    const history = this.#metadata
    const { nodes } = this.#cluster
    const problems: string[] = []
    const attempt = (task: Promise<unknown> | undefined) =>
      task?.catch(error => void problems.push(messageOf(error)))
    const store = attempt(this.#store?.stop(recoveryMs))
    const workers = attempt(this.#stopWorkers())
    const schemas = attempt(this.#schemas?.stop().then(() => this.#schemas!.audit()))
    const events = attempt(this.#stopEvents())
    const others = [attempt(this.#stored?.stop()), this.#onlooker?.stop()]
    await attempt(this.#workload.groupProgress(recoveryMs))
    await this.#workload.stopProducers()
    await attempt(waitForReplicas(this.#addresses, topic, recoveryMs))
    await attempt(this.#workload.checkLogs())
    await attempt(this.#workload.stopConsumers(recoveryMs))
    this.#topics.close()
    this.#rules?.close()
    await Promise.all([store, workers, schemas, events, ...others])
    await attempt(askEach(nodes, listTopicsOf, settleMs).then(lists => history.topicLists.push(...lists)))
    if (this.#rules)
      await attempt(askEach(nodes, listRulesOf, settleMs).then(lists => history.ruleLists.push(...lists)))
    const stopped = nodes.filter(node => node !== this.#soak?.spared)
    problems.push(...(await this.#cluster.stop(stopped)))
    for (const node of stopped)
      for (const place of partitions)
        checker
          .partition(place)
          .checkReplica(node.name, await readReplica(node, place), logs[place.partition]!)
    return problems
  }

  #printCounts(): void {
    printCounts('records', this.#workload.counts)
    if (this.#workers) printCounts('workers', countsOf(this.#workers.history))
    if (this.#schemas) printCounts('schemas', countSchemas(this.#schemas.history))
    if (this.#events) printCounts('events', countEvents(this.#events.history))
    if (this.#stored) printCounts('stored', this.#stored.counts)
    if (this.#onlooker) printCounts('console', { answers: this.#onlooker.answers })
    if (!this.#store) return
    const { operations, oldReads, changes, leases } = this.#store.history
    const unanswered = operations.filter(({ revision }) => revision === undefined).length
    console.log(
      `        keys: ${operations.length + oldReads.length} requests, ${unanswered} without an answer`,
    )
    console.log(`        keys: ${changes.length} changes, ${leases.length} leases`)
    if (!this.#store.regions) return
    const { splits, merges, moves } = this.#store.regions.counts
    console.log(
      `        regions: ${splits} splits, ${merges} merges, ${moves} moves, ${this.#store.transfers} transfers`,
    )
  }
}

function printCounts(name: string, counts: Readonly<Record<string, number>>): void {
  const texts = Object.entries(counts).map(([what, count]) => `${count} ${what}`)
  console.log(`        ${name}: ${texts.join(', ')}`)
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
