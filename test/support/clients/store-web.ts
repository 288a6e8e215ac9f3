import type { HttpResponse } from '../../../src/base/http/http.ts'
import { silentLogger } from '../../../src/base/logger.ts'
import { KvAuthorizer } from '../../../src/kv/access/kv-authorizer.ts'
import { RegionReplica } from '../../../src/kv/replica/region-replica.ts'
import { AuditLog } from '../../../src/security/audit-log.ts'
import { kvMethods } from '../../../src/services/etcd/grpc/kv-service.ts'
import type { KvServingNode } from '../../../src/services/etcd/grpc/kv-serving-node.ts'
import { leaseMethods } from '../../../src/services/etcd/grpc/lease-service.ts'
import type { EtcdMethods } from '../../../src/services/etcd/grpc/method.ts'
import { KvHttpApi, type KvHttpApiOptions } from '../../../src/services/etcd/http/kv-http-api.ts'
import { openMemoryEngine } from '../../../src/storage/engine/memory-engine.ts'
import { ManualClock } from '../fakes/manual-clock.ts'
import { storeOf } from '../fakes/memory-region.ts'
import { MemoryRegionLog } from '../fakes/memory-region-log.ts'
import { SeededRandom } from '../fakes/seeded-random.ts'
import { MemoryAccounts } from '../fakes/store-accounts.ts'

interface Sent {
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Buffer
}

export async function openWeb(
  { transactions = 2, ...options }: Partial<KvHttpApiOptions> & { transactions?: number } = {},
  services: Record<string, EtcdMethods> = {},
) {
  const clock = new ManualClock()
  const random = new SeededRandom(1)
  const log = new MemoryRegionLog()
  const openStore = async () => {
    const limits = { timeoutMs: 1_000, logBytesMin: 1 << 20 }
    const engine = openMemoryEngine()
    const region = await RegionReplica.open({ log, engine, clock, random, logger: silentLogger, ...limits })
    return storeOf(region, clock, { transactions })
  }
  let store = await openStore()
  const rebuild = async () => {
    await store.close()
    store = await openStore()
  }
  let leaderId = 1
  let opened = 0
  const node: KvServingNode = {
    get store() {
      return store
    },
    clusterId: 7n,
    memberId: 1n,
    term: 1,
    get leaderId() {
      return leaderId
    },
    transferLeadership: () => {},
    readiness: { reason: undefined, whenReady: Promise.resolve() },
    members: () =>
      [1, 2].map(id => ({ id, name: '', peerUrls: [], clientUrls: [`http://broker-${id}:2379`] })),
  }
  const accounts = new MemoryAccounts(clock)
  const authorizer = new KvAuthorizer(accounts)
  const served = {
    'etcdserverpb.KV': kvMethods(node, authorizer),
    'etcdserverpb.Lease': leaseMethods(node, random, authorizer),
  }
  const web = new KvHttpApi({
    open: async () => {
      opened++
      return { node, services: { ...served, ...services } }
    },
    isUsed: () => opened > 0,
    audit: new AuditLog(silentLogger, clock),
    hasController: () => true,
    readiness: node.readiness,
    identity: node,
    authorizer,
    clock,
    random,
    idleMs: 1_000,
    ...options,
  })
  /** Sends a request such as `PUT /kv/v1/keys/a`. Returns the status, the body and the ETag. */
  const ask = async (line: string, { headers = {}, body = '' }: Sent = {}) => {
    const [method, url] = line.split(' ') as [string, string]
    let answer: HttpResponse | undefined
    const answering = web
      .answer({
        method,
        url,
        header: name => headers[name],
        body: Buffer.from(body as string),
        clientHost: '127.0.0.1',
        signal: new AbortController().signal,
      })
      .then(one => {
        answer = one
      })
    while (!answer) await Promise.race([clock.settle(), answering])
    return { status: answer.status, body: await textOf(answer), etag: answer.headers?.etag, answer }
  }
  const lead = (id: number) => {
    leaderId = id
  }
  const alarm = async (alarm: number) => {
    const change = { memberId: 1n, alarm, isRaised: true, isTemporary: false }
    const raised = store.region.propose({ alarm: change })
    await Promise.race([clock.settle(), raised])
    await raised
  }
  return {
    ask,
    accounts,
    clock,
    countOpened: () => opened,
    lead,
    alarm,
    limits: store.limits,
    log,
    node,
    rebuild,
  }
}

export async function textOf({ body = '' }: HttpResponse): Promise<string> {
  if (typeof body !== 'function') return Buffer.from(body as string).toString()
  let text = ''
  await body(async part => {
    text += part
  })
  return text
}

export type Web = Awaited<ReturnType<typeof openWeb>>

export async function begin({ ask }: Web): Promise<string> {
  return JSON.parse((await ask('POST /kv/v1/transactions')).body).id
}
