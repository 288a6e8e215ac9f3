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
import { KafkaError } from '../../../protocol/errors.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import type { ServiceTopic } from '../../service.ts'
import type { Bus } from '../core/context.ts'
import { callBroker, type RemoteMethod, remoteMethod } from '../core/remote.ts'
import { stateTopic } from '../topics.ts'
import type { BusWorker, WorkerKind, WorkerSupervisor } from './worker-supervisor.ts'

/** The time for which a call looks for the owner. */
const SEARCH_MS = 10_000
const NOT_DONE = new Set(['NOT_COORDINATOR', 'NOT_CONTROLLER'])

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
  const served = remoteMethod(
    `${kind.name}.${method}`,
    async (request: { partition: number; name: string; input: Input }, bus) => {
      const owner = await ownerOf(bus, request.partition)
      return owner.call(kind, request.name, options.access !== 'read', worker => serve(worker, request.input))
    },
  )
  async function call(bus: Bus, name: string, input: Input): Promise<Output> {
    const partitions = await countPartitions(bus, options.access === 'create')
    if (partitions === 0) throw notFound(kind.name, name)
    const partition = partitionOfKey(Buffer.from(name), partitions)
    return callLeader(bus, served, { partition, name, input }, options)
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
  const served = remoteMethod(
    `${kind.name}.${method}`,
    async (request: { partition: number; input: Input }, bus) => {
      const owner = await ownerOf(bus, request.partition)
      await owner.confirm()
      return {
        rows: owner
          .workersOf(kind)
          .map(worker => rowOf(worker, request.input))
          .filter(row => row !== undefined),
      }
    },
  )
  async function call(bus: Bus, input: Input): Promise<Row[]> {
    const parts = Array.from({ length: await countPartitions(bus, false) }, (_, partition) =>
      callLeader(bus, served, { partition, input }, { access: 'read' }),
    )
    return (await Promise.all(parts)).flatMap(({ rows }) => rows)
  }
  return { ...served, call }
}

async function countPartitions({ host }: Bus, creates: boolean): Promise<number> {
  const create = () =>
    host.open(stateTopic).catch(error => {
      if (!(error instanceof KafkaError && error.error === 'REPLICA_NOT_AVAILABLE')) throw error
    })
  // The controller may be changing, as it does just after the start of a cluster.
  if (creates && !host.unchecked.findTopic(stateTopic.name)) await retrying(host.clock, SEARCH_MS, create)
  return host.unchecked.findTopic(stateTopic.name)?.partitions.length ?? 0
}

async function ownerOf({ host }: Bus, partition: number): Promise<WorkerSupervisor> {
  if (host.leaderOf(stateTopic.name, partition) !== host.membership.nodeId)
    throw new KafkaError('NOT_COORDINATOR')
  return host.open(stateTopic as ServiceTopic<WorkerSupervisor>, partition)
}

async function callLeader<Input extends { partition: number }, Output extends object>(
  bus: Bus,
  served: RemoteMethod<Input, Output>,
  input: Input,
  { access, timeoutMs }: CallOptions,
): Promise<Output> {
  const { host } = bus
  const pauses = new Backoff(host.clock, SEARCH_MS)
  do {
    const leader = host.leaderOf(stateTopic.name, input.partition)
    try {
      if (leader >= 0) return await callBroker(bus, leader, served, input, timeoutMs)
    } catch (error) {
      const isLost = access === 'read' && error instanceof KafkaError && error.error === 'REQUEST_TIMED_OUT'
      if (!isLost && !NOT_DONE.has(apiFailureOf(error, host).error)) throw error
    }
  } while (!bus.signal.aborted && (await pauses.next()))
  throw apiError(
    503,
    'LEADER_NOT_AVAILABLE',
    `${stateTopic.name}-${input.partition} has no leader: try again`,
  )
}
