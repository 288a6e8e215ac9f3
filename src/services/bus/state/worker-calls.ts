/**
 * Lets any broker call a worker, or ask all workers of a kind. The hash of a name chooses its partition of
 * `__push_state`, and the call goes to the leader of that partition.
 *
 * Invariants:
 * - A change is sent again only if it was certainly not made.
 * - Only a call that `creates` a worker creates the topic.
 */
import { partitionOfKey } from '../../../client/murmur2.ts'
import { Backoff, retrying } from '../../../client/retry.ts'
import { rethrowAsNotApplied } from '../../../protocol/call-error.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { apiError } from '../../api/failure.ts'
import type { ServiceTopic } from '../../service.ts'
import type { Bus } from '../core/context.ts'
import { leaderMethod } from '../core/remote.ts'
import { stateTopic } from '../topics.ts'
import type { BusWorker, WorkerKind, WorkerSupervisor } from './worker-supervisor.ts'

/** The time for which a call tries to create the topic. */
const CREATION_MS = 10_000

interface CallOptions {
  /** A `read` waits for no other call. A `create` is a change of a name that may be new. */
  readonly access: 'read' | 'change' | 'create'
  readonly timeoutMs?: number
}

/** Returns the refusal for a name that does not exist, such as SUBSCRIPTION_NOT_FOUND. */
export function notFound(kind: string, name: string): Error {
  return apiError(404, `${kind.toUpperCase()}_NOT_FOUND`, `there is no ${kind} ${name}`)
}

/**
 * Defines a call to one worker. The result must be in `REMOTES` of `routes`. `serve` also gets a worker for a
 * name that does not exist, and should then throw `notFound`.
 *
 * @example
 * const pause = workerCall(mirrors, 'pause', { access: 'change' }, (one, input: Pause) => one.pause(input))
 * await pause.call(bus, 'services', { principal })
 */
export function workerCall<Kind extends BusWorker, Input extends object, Output extends object>(
  kind: WorkerKind<Kind>,
  method: string,
  options: CallOptions,
  serve: (worker: Kind, input: Input) => Promise<Output>,
) {
  const served = leaderMethod(
    `${kind.name}.${method}`,
    { idempotency: options.access === 'read' ? 'read-only' : 'none', timeoutMs: options.timeoutMs },
    async (request: { name: string; input: Input }, bus, partition) => {
      const owner = await ownerOf(bus, partition)
      return owner.call(kind, request.name, options.access !== 'read', worker => serve(worker, request.input))
    },
  )
  async function call(bus: Bus, name: string, input: Input): Promise<Output> {
    const partitions = await countPartitions(bus, options.access === 'create')
    if (partitions === 0) throw notFound(kind.name, name)
    const partition = partitionOfKey(Buffer.from(name), partitions)
    return served.call(bus, { topic: stateTopic.name, index: partition }, { name, input })
  }
  return { ...served, call }
}

/**
 * Defines a question to all workers of a kind. The result must be in `REMOTES` of `routes`. `rowOf` returns
 * undefined to leave a worker out. The call fails if one partition has no leader.
 */
export function workerList<Kind extends BusWorker, Input extends object, Row>(
  kind: WorkerKind<Kind>,
  method: string,
  rowOf: (worker: Kind, input: Input) => Row | undefined,
) {
  const served = leaderMethod(
    `${kind.name}.${method}`,
    { idempotency: 'read-only' },
    async (input: Input, bus, partition) =>
      (await workersAt(bus, kind, partition))
        .map(worker => rowOf(worker, input))
        .filter(row => row !== undefined),
  )
  async function call(bus: Bus, input: Input): Promise<Row[]> {
    const parts = Array.from({ length: await countPartitions(bus, false) }, (_, partition) =>
      served.call(bus, { topic: stateTopic.name, index: partition }, input),
    )
    return (await Promise.all(parts)).flat()
  }
  return { ...served, call }
}

/** Returns all workers of a kind in a partition. Rejects unless this broker is sure that it runs them. */
export async function workersAt<Kind extends BusWorker>(
  bus: Bus,
  kind: WorkerKind<Kind>,
  partition: number,
): Promise<Kind[]> {
  const owner = await ownerOf(bus, partition)
  await owner.confirm()
  return owner.workersOf(kind)
}

async function countPartitions({ host }: Bus, creates: boolean): Promise<number> {
  const create = () =>
    host.open(stateTopic).catch(error => {
      if (!(error instanceof KafkaError && error.error === 'REPLICA_NOT_AVAILABLE')) throw error
    })
  // The controller may be changing, as it does just after the start of a cluster.
  if (creates && !host.unchecked.findTopic(stateTopic.name))
    await retrying(new Backoff(host.clock, CREATION_MS), create)
  return host.unchecked.findTopic(stateTopic.name)?.partitions.length ?? 0
}

function ownerOf({ host }: Bus, partition: number): Promise<WorkerSupervisor> {
  return host.open(stateTopic as ServiceTopic<WorkerSupervisor>, partition).catch(rethrowAsNotApplied)
}
