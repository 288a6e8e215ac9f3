/**
 * The protocol in which a program calls a broker in another thread or process, and the list of all that it
 * can call. The compiler requires an entry for each member of the public interfaces. So a broker has the same
 * helpers wherever it runs.
 *
 * Each message is one line of JSON. The server begins, with the response 0, which has the broker or the
 * cluster. Calls are carried out in their order, and responses come when they are ready.
 *
 *     ← { "id": 0, "object": { "type": "broker", "handle": 0, "constants": { "port": 9092, … } } }
 *     → { "id": 1, "handle": 0, "member": "records", "args": ["orders"] }
 *     ← { "id": 1, "value": [] }
 *     → { "release": 7 }
 */
import type { Fault } from '../../broker/faults/fault.ts'
import type { Faults } from '../../broker/faults/fault-injector.ts'
import type { EmbeddedBroker } from '../embedded-broker.ts'
import type { EmbeddedCluster } from '../embedded-cluster.ts'
import type { KvInteractiveTransaction } from '../kv/interactive.ts'
import type { KeyValues } from '../kv/key-values.ts'
import type { KvLease } from '../kv/lease.ts'
import type { KvRegions } from '../kv/regions.ts'
import type { Waits } from '../waits.ts'
import type { EncodedError } from './values.ts'

export type RemoteObjectType =
  'broker' | 'cluster' | 'faults' | 'fault' | 'kv' | 'regions' | 'lease' | 'watch' | 'transaction'

/**
 * - `constant`: comes with the object.
 * - `property`: is read each time, while the caller blocks. If it is an object, it is read once.
 * - `sync`: a method for which the caller blocks.
 * - `async`: a method that returns a promise.
 */
type Access = 'constant' | 'property' | 'sync' | 'async'

/** How a member is reached, and the type of its result if that stays on the server. */
export type RemoteMember = readonly [access: Access, returns?: RemoteObjectType]

/** The waits are not in the list: they take functions, so they run in the caller's thread. */
type Members<T> = Readonly<Record<Exclude<keyof T, symbol | keyof Waits>, RemoteMember>>

/** The members that brokers and clusters share. */
const COMMON: Omit<Members<EmbeddedBroker | EmbeddedCluster>, 'env'> = {
  kv: ['property', 'kv'],
  topics: ['sync'],
  topic: ['sync'],
  createTopic: ['async'],
  deleteTopic: ['async'],
  records: ['async'],
  produce: ['async'],
  compact: ['async'],
  applyRetention: ['async'],
  groups: ['async'],
  group: ['async'],
  expireMember: ['async'],
  expireLocks: ['async'],
  subscribe: ['async'],
  subscription: ['async'],
  retryNow: ['async'],
  authority: ['constant'],
  kvUrl: ['property'],
  schemaRegistryUrl: ['property'],
  eventsUrl: ['property'],
  s3: ['property'],
  volumesUrl: ['property'],
  filesUrl: ['property'],
  consoleUrl: ['property'],
  reset: ['async'],
  close: ['async'],
}

export const REMOTE_MEMBERS: Readonly<Record<RemoteObjectType, Readonly<Record<string, RemoteMember>>>> = {
  broker: {
    ...COMMON,
    address: ['constant'],
    port: ['constant'],
    listeners: ['constant'],
    clusterId: ['constant'],
    httpUrl: ['property'],
    env: ['constant'],
    faults: ['property', 'faults'],
    metrics: ['async'],
  } satisfies Members<EmbeddedBroker>,
  cluster: {
    ...COMMON,
    brokers: ['property'],
    env: ['property'],
    node: ['sync', 'broker'],
    leaderOf: ['sync'],
    kill: ['async'],
    stop: ['async'],
    start: ['async'],
    cut: ['sync'],
    heal: ['sync'],
  } satisfies Members<EmbeddedCluster>,
  faults: {
    error: ['sync', 'fault'],
    delay: ['sync', 'fault'],
    disconnect: ['sync', 'fault'],
    clear: ['sync'],
  } satisfies Members<Faults>,
  fault: { hits: ['property'], remove: ['sync'] } satisfies Members<Fault>,
  kv: {
    buffers: ['property', 'kv'],
    regions: ['property', 'regions'],
    get: ['async'],
    list: ['async'],
    put: ['async'],
    delete: ['async'],
    compareAndSet: ['async'],
    transaction: ['async'],
    begin: ['async', 'transaction'],
    watch: ['sync', 'watch'],
    lease: ['async', 'lease'],
  } satisfies Members<KeyValues>,
  regions: {
    list: ['async'],
    split: ['async'],
    merge: ['async'],
    move: ['async'],
  } satisfies Members<KvRegions>,
  lease: { id: ['constant'], renew: ['async'], revoke: ['async'] } satisfies Members<KvLease>,
  transaction: {
    revision: ['constant'],
    get: ['async'],
    list: ['async'],
    put: ['sync'],
    delete: ['sync'],
    commit: ['async'],
  } satisfies Members<KvInteractiveTransaction>,
  watch: { next: ['async'], return: ['async'] },
}

/** The handle of the broker or the cluster, and the id of the response that has it. */
export const ROOT_HANDLE = 0

export interface ControlCall {
  readonly id: number
  readonly handle: number
  readonly member: string
  readonly args: unknown
}

export type ControlRequest = ControlCall | { readonly release: number }

/** An object that stays on the server. */
export interface RemoteReference {
  readonly type: RemoteObjectType
  readonly handle: number
  readonly constants: unknown
}

export type ControlOutcome =
  { readonly value: unknown } | { readonly object: RemoteReference } | { readonly error: EncodedError }

export type ControlResponse = { readonly id: number } & ControlOutcome
