/**
 * Serves clients while the store is not open. The first call of a cluster creates it, which needs a majority,
 * and a broker that builds its engine again may take long.
 *
 * No connection waits for that. A call waits as long as etcd's would, and then gets etcd's error. Status and
 * gRPC's service `Health` answer without the store, because they are asked when something is wrong.
 *
 * Invariant: a client that must log in, and has not, does not create the store. So logins work without it
 * too.
 */
import type { Clock } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { RpcHeaders, RpcMethod, RpcMethods, RpcStream } from '../../../base/rpc.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { loginMethods } from './auth-service.ts'
import { rpcMethodsOf } from './etcd-services.ts'
import { healthMethods } from './health-service.ts'
import type { NodeIdentity, NodeReadiness } from './kv-serving-node.ts'
import { ETCD_VERSION, StatusResponse } from './maintenance-service.ts'
import { type EtcdServices, unary } from './method.ts'

export interface KvOpenerOptions {
  readonly clock: Clock
  readonly authorizer: KvAuthorizer
  readonly identity: NodeIdentity
  readonly readiness: NodeReadiness
  /** Whether the cluster could create the store now. */
  readonly hasController: () => boolean
  /** Whether any client of the cluster has used the store before. */
  readonly isUsed: () => boolean
}

interface Client {
  readonly headers: RpcHeaders
  readonly signal: AbortSignal
}

/** Time between two attempts to open the store. */
const ROUND_MS = 500
const CALL_MS = 7_000
/** Time after which Status does without the store. etcdctl waits for five seconds. */
const STATUS_MS = 3_000

/** Lets clients wait until `open` has succeeded. */
export class KvOpener<Opened> {
  readonly #options: KvOpenerOptions
  readonly #open: () => Promise<Opened>
  /** Wakes the clients that wait. They are not chained to the attempt, which may outlast many of them. */
  readonly #waiting = new Set<(opened: Opened) => void>()
  #isTrying = false

  constructor(options: KvOpenerOptions, open: () => Promise<Opened>) {
    this.#options = options
    this.#open = open
  }

  /** Resolves when the store is open. Rejects with etcd's error if that takes too long. */
  async wait({ headers, signal }: Client, hasFallback = false): Promise<Opened> {
    if (!this.#options.isUsed()) await this.#options.authorizer.requireLogin(headers)
    // With `hasleader`, a client says that it would rather ask another member.
    const needsLeader = hasFallback || headers('hasleader') === 'true'
    for (let ms = 0; ms < (hasFallback ? STATUS_MS : CALL_MS) && !signal.aborted; ms += ROUND_MS) {
      const opened = await this.#round(signal)
      if (opened) return opened
      if (needsLeader && !this.#options.hasController()) break
    }
    throw problemOf(this.#options)
  }

  #round(signal: AbortSignal): Promise<Opened | undefined> {
    return new Promise(resolve => {
      const end = (opened?: Opened) => {
        timer.cancel()
        stopListening()
        this.#waiting.delete(end)
        resolve(opened)
      }
      const giveUp = () => end()
      const timer = this.#options.clock.after(ROUND_MS, giveUp, 'kv-opening')
      const stopListening = onAbort(signal, giveUp)
      this.#waiting.add(end)
      if (!this.#isTrying) void this.#try()
    })
  }

  async #try(): Promise<void> {
    this.#isTrying = true
    const opened = await this.#open().catch(() => undefined) // the next round tries again
    this.#isTrying = false
    if (opened) for (const wake of this.#waiting) wake(opened)
  }
}

function problemOf({ hasController }: KvOpenerOptions): KvError {
  return new KvError(hasController() ? 'NOT_CAPABLE' : 'NO_LEADER')
}

/** Returns the procedures that can do without the store, by service. */
export function servicesWithoutStore(options: KvOpenerOptions): EtcdServices {
  const { authorizer, identity } = options
  const Status = unary({}, StatusResponse, async (_, headers) => {
    await authorizer.requireLogin(headers)
    const errors = [problemOf(options).message]
    return {
      header: identity,
      version: ETCD_VERSION,
      storageVersion: ETCD_VERSION,
      errors,
      downgradeInfo: {},
    }
  })
  return {
    'etcdserverpb.Maintenance': { Status },
    'etcdserverpb.Auth': loginMethods(() => identity, authorizer),
    'grpc.health.v1.Health': healthMethods(options),
  }
}

/** Returns the procedures for gRPC at once. They are those of `open` as soon as it has succeeded. */
export function methodsOnceOpen(options: KvOpenerOptions, open: () => Promise<RpcMethods>): RpcMethods {
  const withoutStore = rpcMethodsOf(servicesWithoutStore(options))
  let opened: RpcMethods | undefined
  const opening = new KvOpener(options, async () => (opened = await open()))
  const serve = async (path: string, call: RpcStream) => {
    const fallback = withoutStore.get(path)
    const methods = await opening.wait(call, fallback !== undefined).catch(error => {
      if (fallback) return withoutStore
      throw error
    })
    await serveAsStream(methods.get(path), path, call)
  }
  const early = (path: string): RpcMethod | undefined =>
    path.startsWith('/grpc.health.') ? withoutStore.get(path) : { stream: call => serve(path, call) }
  return {
    get: path => (opened ? opened.get(path) : early(path)),
    keys: () => (opened ?? withoutStore).keys(),
  }
}

/** Carries out a call that has begun before its kind was known. On the wire, every call is a stream. */
async function serveAsStream(method: RpcMethod | undefined, path: string, call: RpcStream): Promise<void> {
  if (!method) throw new KvError('UNKNOWN_METHOD', path)
  if ('stream' in method) return method.stream(call)
  for await (const request of call.requests) return call.send(await method.unary(request, call.headers))
}
