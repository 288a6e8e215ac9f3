/**
 * Manages the mirrors that this broker owns. Their definitions are in `__push_state`, whose leaders run them.
 *
 * Automatic compaction runs on the store's leader, and that may be any broker soon. So an owner tells all
 * brokers, again and again, from which revision its mirrors need the history.
 */

import type { BackgroundTask } from '../../../base/background-tasks.ts'
import { hasRoomAmong } from '../../../base/owner-quota.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { createTopics, waitForMetadata } from '../../../client/topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { newUuid } from '../../../protocol/uuid.ts'
import { ownerOf } from '../../../security/authorizer.ts'
import { apiError } from '../../api/failure.ts'
import { type Bus, type BusHost, reportLimit, withPrincipalClient } from '../core/context.ts'
import { brokerMethod } from '../core/remote.ts'
import { notFound } from '../state/worker-calls.ts'
import type { WorkerState } from '../state/worker-state.ts'
import { type BusWorker, type WorkerKind, WorkerSupervisors } from '../state/worker-supervisor.ts'
import type { DescribedMirror, MirrorDefinition } from './definition.ts'
import { Mirror } from './mirror.ts'
import { settingOf } from './mirror-target.ts'
import { requireMirrorRights } from './rights.ts'

const MIRRORS_MAX = 'loggerhead.events.mirrors.max'
const ITEM = 'definition'
const HOLD_EVERY_MS = 5_000
/** A hold outlasts the failover of its owner. */
const HOLD_MS = 60_000
/** The room for the headers of a record, beside the largest key and value of the store. */
const HEADER_BYTES = 64 << 10

export const mirrorKind: WorkerKind<MirrorWorker> = {
  name: 'mirror',
  start: (bus, store) => new MirrorWorker(bus, store),
}

/** One name. It runs a mirror if it has a definition. */
class MirrorWorker implements BusWorker {
  mirror: Mirror | undefined
  readonly #bus: Bus
  readonly #store: WorkerState
  #isStopped = false

  constructor(bus: Bus, store: WorkerState) {
    this.#bus = bus
    this.#store = store
    this.#start()
  }

  describe(): DescribedMirror {
    if (!this.mirror) throw notFound(mirrorKind.name, this.#store.name)
    const { name, prefix, topic, creator } = this.mirror.definition
    const broker = this.#bus.host.membership.nodeId
    return { name, prefix, topic, creator: creator.user, broker, status: this.mirror.status }
  }

  /** Creates the mirror. If the same one exists, it goes on with the rights of the new creator. */
  async put(wanted: Omit<MirrorDefinition, 'id'>): Promise<{ isNew: boolean; mirror: DescribedMirror }> {
    const { host } = this.#bus
    const present = this.mirror?.definition
    const definition = { ...wanted, id: present?.id ?? newUuid(host.random) }
    requireMirrorRights(definition, host.auth, (await host.unchecked.kv()).authorizer)
    if (present && (present.prefix !== wanted.prefix || present.topic !== wanted.topic)) {
      const message = `the mirror ${wanted.name} already exists with a different prefix or topic: delete it first`
      throw apiError(409, 'MIRROR_EXISTS', message)
    }
    if (!present) this.#bus.part(Mirrors).requireRoom(wanted.creator.user)
    await withPrincipalClient(host, wanted.creator, client => prepareTopic(host, client, wanted.topic))
    await this.#store.write([{ item: ITEM, fields: definition }])
    await this.mirror?.stop()
    this.#start()
    return { isNew: !present, mirror: this.describe() }
  }

  async delete(): Promise<object> {
    const { mirror } = this
    if (!mirror) throw notFound(mirrorKind.name, this.#store.name)
    await this.#store.clear()
    this.mirror = undefined
    await mirror.stop()
    return {}
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.mirror?.stop()
  }

  #start(): void {
    const definition = this.#store.get<MirrorDefinition>(ITEM)
    if (!definition) return
    this.mirror = new Mirror(this.#bus, definition)
    // The term has ended during a write. The next owner runs the mirror.
    if (this.#isStopped || this.#bus.signal.aborted) void this.mirror.stop()
    else this.#bus.part(Mirrors).holdLater(0)
  }
}

/** Creates the topic with the creator's rights. Refuses an existing one that would forget keys. */
async function prepareTopic(host: BusHost, client: KafkaClient, topic: string): Promise<void> {
  const [known] = await client.refresh([topic])
  if (known?.isInternal) throw apiError(400, 'INVALID_REQUEST', `topic: ${topic} is internal`)
  if (known?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
    const bytesMax = Math.min(host.settings.value('loggerhead.kv.request.max.bytes') + HEADER_BYTES, 2 ** 30)
    const configs = new Map([
      ['cleanup.policy', 'compact'],
      ['max.message.bytes', String(bytesMax)],
    ])
    await client.retry(async () => {
      const [created] = await createTopics(client, [
        { name: topic, partitions: -1, replicationFactor: -1, configs },
      ])
      if (created!.error) throw created!.error
    })
    await waitForMetadata(client, [topic], ({ errorCode }) => errorCode === ErrorCode.NONE)
    return
  }
  const policy = await settingOf(client, topic, 'cleanup.policy')
  if (policy !== undefined && policy !== 'compact')
    throw apiError(
      400,
      'INVALID_REQUEST',
      `topic: ${topic} has cleanup.policy=${policy}, but compact is required`,
    )
}

export const holdHistory = brokerMethod(
  'holdHistory',
  async (hold: { owner: number; revision: number }, { host }) => {
    const { holds } = await host.unchecked.kv()
    holds.hold(`mirrors of broker ${hold.owner}`, hold.revision, HOLD_MS)
    return {}
  },
)

/** The limit, the metrics and the hold that all mirrors of this broker share. */
export class Mirrors {
  readonly #bus: Bus
  readonly #task: BackgroundTask

  constructor(bus: Bus) {
    this.#bus = bus
    this.#task = bus.host.tasks.create('mirror-hold', {}, () => this.#hold())
    const gauge = (name: string, help: string, read: (mirror: Mirror) => number) =>
      bus.host.metrics.gauge(`loggerhead_events_mirror_${name}`, help, () =>
        this.#all.map(mirror => ({ labels: { mirror: mirror.definition.name }, value: read(mirror) })),
      )
    gauge(
      'lag_revisions',
      'Revisions by which a mirror lags behind the key-value store.',
      one => one.status.lag,
    )
    gauge('failing', '1 while a mirror is failing and retrying.', one =>
      Number(one.status.state === 'failing'),
    )
  }

  requireRoom(user: string): void {
    const { host } = this.#bus
    const max = host.settings.value(MIRRORS_MAX)
    const holders = this.#all.map(({ definition }) => definition.creator.user)
    if (hasRoomAmong(holders, ownerOf(user), max)) return
    const problem = `broker ${host.membership.nodeId} runs too many mirrors`
    throw apiError(409, 'TOO_MANY_MIRRORS', reportLimit(host, MIRRORS_MAX, problem, 'delete one'))
  }

  holdLater(delayMs: number): void {
    this.#task.schedule(delayMs)
  }

  close(): void {
    this.#task.stop()
  }

  get #all(): Mirror[] {
    const workers = this.#bus.signal.aborted ? [] : this.#bus.part(WorkerSupervisors).workersOf(mirrorKind)
    return workers.flatMap(({ mirror }) => mirror ?? [])
  }

  #hold(): void {
    const { membership } = this.#bus.host
    const revisions = this.#all.map(({ heldRevision }) => heldRevision)
    if (revisions.length === 0) return
    const hold = { owner: membership.nodeId, revision: Math.min(...revisions) }
    for (const { nodeId } of membership.members())
      holdHistory.call(this.#bus, nodeId, hold, HOLD_EVERY_MS).catch(this.#task.countFailure) // the next round repeats it
    this.holdLater(HOLD_EVERY_MS)
  }
}
