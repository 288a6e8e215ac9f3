/**
 * Opens the service. It answers at once: the first call that needs the store opens it, and creates its topic
 * if necessary. When the broker opens the store again, clients go on with the new one on their connections.
 */

import type { RpcLimits, RpcMethod } from '../../base/rpc.ts'
import type { KvNode, KvReplica } from '../../kv/node/kv-node.ts'
import type { Service, ServiceHost } from '../service.ts'
import { auditServices } from './grpc/audit.ts'
import { CallCounts } from './grpc/call-counts.ts'
import { etcdServices, rpcMethodsOf } from './grpc/etcd-services.ts'
import { methodsOnceOpen } from './grpc/kv-opener.ts'
import { KvHttpApi, type ServedKv } from './http/kv-http-api.ts'
import { kvServingNodeOf, nodeIdentityOf } from './members.ts'
import { registerEtcdMetrics } from './metrics.ts'
import { CONNECTION_CALLS_MAX, type EtcdSettings } from './settings.ts'

type Host = ServiceHost<EtcdSettings>

/** Room for the framing of a message beside its request, as in etcd. */
const FRAMING_BYTES = 512 << 10
/** In JSON, a message is longer than with gRPC by a third, because its bytes are base64, and by its names. */
const JSON_RATIO = 1.5

/** The time after which a transaction ends that a client has begun over HTTP and does not use. */
const TRANSACTION_IDLE_MS = 30_000

export async function open(host: Host): Promise<Service> {
  const { clock, random, membership } = host
  const kv = await host.unchecked.kv()
  const { authorizer } = kv
  const procedures = new Procedures(host, kv)
  const hasController = () => membership.hasController
  const { readiness } = membership
  const opening = {
    clock,
    authorizer,
    readiness,
    identity: nodeIdentityOf(membership),
    hasController,
    isUsed: () => kv.isUsed,
  }
  const web = new KvHttpApi({
    ...opening,
    random,
    audit: host.auth.audit,
    idleMs: TRANSACTION_IDLE_MS,
    open: () => procedures.open(),
  })
  registerEtcdMetrics(host, kv, procedures.calls)
  const limits = limitsOf(host)
  const bodyBytesMax = JSON_RATIO * limits.messageBytes
  return {
    http: async request => web.answer({ ...request, body: await web.readBody(request, bodyBytesMax) }),
    grpc: methodsOnceOpen(opening, () => procedures.open().then(() => procedures.byPath)),
    needsLogin: () => authorizer.needsLogin,
    limits: { ...limits, requireLogin: headers => authorizer.requireLogin(headers) },
    close: () => web.close(),
  }
}

/** The procedures of etcd's API, on the replica that was opened last. */
class Procedures {
  readonly calls: CallCounts
  /** One map, which gets the procedures of each new replica. */
  readonly byPath = new Map<string, RpcMethod>()
  readonly #host: Host
  readonly #kv: KvNode
  #served: (ServedKv & { readonly replica: KvReplica }) | undefined

  constructor(host: Host, kv: KvNode) {
    this.#host = host
    this.#kv = kv
    this.calls = new CallCounts(host.clock)
    kv.onOpen.subscribe(replica => void (this.#served && this.#serve(replica)))
  }

  async open(): Promise<ServedKv> {
    return this.#serve(await this.#kv.open())
  }

  #serve(replica: KvReplica): ServedKv {
    if (this.#served?.replica === replica) return this.#served
    const { clock, random, settings } = this.#host
    const progressMs = settings.value('loggerhead.kv.watch.progress.ms')
    const node = kvServingNodeOf(replica, this.#host)
    const { authorizer } = this.#kv
    const served = etcdServices(node, { clock, random, progressMs, authorizer })
    const services = this.calls.count(auditServices(served, this.#host.auth.audit, authorizer))
    for (const [path, method] of rpcMethodsOf(services)) this.byPath.set(path, this.calls.countBytes(method))
    this.#served = { replica, node, services }
    return this.#served
  }
}

function limitsOf({ settings, recordLimitHit }: Host): Omit<RpcLimits, 'idleMs'> {
  const memory = 'loggerhead.kv.connections.memory.bytes'
  return {
    messageBytes: settings.value('loggerhead.kv.request.max.bytes') + FRAMING_BYTES,
    calls: CONNECTION_CALLS_MAX,
    onIdle: () => recordLimitHit('connections.max.idle.ms'),
    memoryBytes: settings.value(memory),
    onFullMemory: () => recordLimitHit(memory),
  }
}
