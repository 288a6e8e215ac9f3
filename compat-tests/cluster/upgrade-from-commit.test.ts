/**
 * Starts this build on folders that an old commit has written, and that a later one has raised to feature
 * level 20. They still hold records of the old level. All their state must be there, the services that came
 * later must work, and a new broker must be able to join.
 *
 * In the old cluster, all four brokers vote. `UPGRADE_FROM` names another commit of feature level 8 or 9.
 * The store refuses to replay transactions of lower levels. The test needs the history of the repository, and
 * installs the dependencies of both commits.
 */
import { mkdtemp, rm, symlink, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { S3 } from '@aws-sdk/client-s3'
import kafkajs from 'kafkajs'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { DescribeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { work } from '../../src/queue.ts'
import { ConsumerMember, testClientFor } from '../../test/support/clients/heartbeat-member.ts'
import { openLiveSink } from '../../test/support/fakes/live-sink.ts'
import { type BrokerOptions, type BrokerProcess, createBroker } from '../../test/support/harness/broker.ts'
import { checkOut } from '../../test/support/harness/check-out.ts'
import {
  ask,
  type Cluster,
  createTopic,
  partitionsOf,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { freePort, runOrThrow, until } from '../../test/support/harness/process.ts'
import { kcatRead } from '../kcat/client.ts'
import { producers } from './producers.ts'
import { base64, callStore, readPutKeys, startPutting } from './puts.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const COMMIT = process.env.UPGRADE_FROM || '1e6fe43e'
/** A commit that supports the feature levels from 1 to 20. */
const BRIDGE = '6d82b2ea'
const OLD_IDS = [1, 2, 3, 4]
const NEW_ID = 5
const S3_KEY = { accessKeyId: 'ann', secretAccessKey: 'a-secret-for-tests' }

/** Returns the numbers of the nodes that vote on the metadata, and of those that observe it. */
async function countMembers(node: BrokerProcess): Promise<string> {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const quorum = (await ask(node, DescribeQuorum, 0, { topics })).topics[0]?.partitions[0]
  return `${quorum?.currentVoters.length} vote, ${quorum?.observers.length} observe`
}

const root = await mkdtemp(join(tmpdir(), 'loggerhead-upgrade-'))
const builds = new Map<string, Promise<void>>()
afterAll(() => rm(root, { recursive: true, force: true }))

/** Returns a folder with the sources of a commit. */
async function buildOf(commit: string): Promise<string> {
  if (!builds.has(commit)) builds.set(commit, checkOut(commit, join(root, commit)))
  await builds.get(commit)
  return join(root, commit)
}

/** Prepares a broker that runs the old commit, or a later build with all services after `install`. */
async function createNode(archive: string, { settings, ...options }: BrokerOptions) {
  const folder = await mkdtemp(join(root, 'node-'))
  const sources = join(folder, 'build')
  await symlink(await buildOf(COMMIT), sources)
  const freeUrl = async () => `http://127.0.0.1:${await freePort()}`
  const [kv, registry, events, s3, http] = await Promise.all(Array.from({ length: 5 }, freeUrl))
  // An old build ignores the settings that it does not know.
  const later = {
    'loggerhead.schemas.listeners': registry!,
    'loggerhead.events.listeners': events!,
    'loggerhead.events.push.allowed.networks': '127.0.0.1',
    'loggerhead.s3.listeners': s3!,
    'loggerhead.s3.access.key.id': S3_KEY.accessKeyId,
    'loggerhead.s3.secret.access.key': S3_KEY.secretAccessKey,
    'loggerhead.http.port': new URL(http!).port,
    'loggerhead.volumes.listeners': 'nbd://127.0.0.1:0',
    'loggerhead.files.listeners': 'nfs://127.0.0.1:0',
    'remote.log.storage.system.enable': 'true',
    'loggerhead.remote.url': `file://${archive}`,
    'loggerhead.remote.upload.interval.ms': '0',
    'listener.name.plaintext.loggerhead.certificates.source': 'cluster',
    'loggerhead.certificates.passphrase': 'a-passphrase-for-tests',
  }
  const broker = await createBroker('loggerhead', {
    ...options,
    settings: { ...settings, ...later, 'loggerhead.kv.listeners': kv! },
    sources,
  })
  onTestFinished(() => broker.remove())
  const env = {
    ...process.env,
    ...options.env,
    ETCDCTL_DIAL_TIMEOUT: '30s',
    ETCDCTL_COMMAND_TIMEOUT: '30s',
    LOGGERHEAD_BROKERS: broker.bootstrap,
    LOGGERHEAD_SCHEMA_REGISTRY_URL: registry,
    LOGGERHEAD_EVENTS_URL: events,
    LOGGERHEAD_HTTP_URL: http,
    ETCDCTL_ENDPOINTS: kv,
  }
  const program = join(repository, 'bin/loggerhead.js')
  return Object.assign(broker, {
    urls: { kv: kv!, s3: s3!, archive: `file://${archive}` },
    loggerhead: (line: string, input = '') =>
      runOrThrow(process.execPath, [program, ...line.split(' ')], { env, input }),
    async install(build: string) {
      await unlink(sources)
      await symlink(build, sources)
    },
  })
}

type Node = Awaited<ReturnType<typeof createNode>>

/** Starts the brokers of an old commit, and prepares a new one that knows a single seed. */
async function startOld() {
  const archive = await mkdtemp(join(root, 'archive-'))
  const controllerPorts = await Promise.all(OLD_IDS.map(() => freePort()))
  const settings = { 'min.insync.replicas': '2' }
  const seed = { 'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPorts.at(-1)}` }
  const old = await Promise.all(
    OLD_IDS.map(nodeId => createNode(archive, { settings, member: { nodeId, controllerPorts } })),
  )
  const added = await createNode(archive, {
    settings: { ...settings, ...seed, 'node.id': `${NEW_ID}` },
  })
  await added.install(repository)
  const nodes = [...old, added]
  const cluster = {
    kind: 'loggerhead',
    bootstrap: old.map(({ bootstrap }) => bootstrap).join(),
    nodes,
    node: nodeId => nodes[nodeId - 1]!,
    remove: async () => {},
  } satisfies Cluster
  // These builds cannot talk to each other, so all brokers stop first.
  const replaceAll = async (build: string) => {
    for (const node of old) expect(await node.stop()).toBe(0)
    for (const node of old) await node.install(build)
    await Promise.all(old.map(node => node.start()))
    for (const topic of ['events', '__kv']) await whenInSync(cluster, topic)
  }
  await Promise.all(old.map(node => node.start()))
  await createTopic(cluster, 'events', { partitions: 10 })
  return { cluster, urls: nodes.map(({ urls }) => urls.kv), loggerhead: nodes[0]!.loggerhead, replaceAll }
}

/** One use of each service that came after the old commit. The topic `events` must have records. */
const LATER_SERVICES: Record<string, (node: Node) => Promise<unknown>> = {
  regions: ({ loggerhead }) => loggerhead('kv region split key-5'),
  async 'consumer groups'({ bootstrap }) {
    await new ConsumerMember(testClientFor(bootstrap), 'readers', 'ann', ['events']).heartbeat()
  },
  async 'share groups'({ bootstrap }) {
    let count = 0
    const options = { brokers: [bootstrap], group: 'mailer', topics: ['events'], from: 'start' as const }
    await using _worker = await work(options, () => count++)
    await until('a job', () => count > 0)
  },
  schemas: ({ loggerhead }) => loggerhead('schema create events-value - --type avro', '"int"'),
  async subscriptions({ loggerhead }) {
    const sink = await openLiveSink()
    await loggerhead(`subscription create billing --topic events --from earliest --sink ${sink.url}`)
    await until('an event', () => sink.requests.length > 0)
    await loggerhead('subscription pause billing')
  },
  async 'tiered storage'({ loggerhead, urls }) {
    await loggerhead('topic alter events --set remote.storage.enable=true')
    await until('an upload', async () => (await loggerhead(`remote list ${urls.archive}`)).includes('events'))
  },
  async objects({ urls }) {
    const s3 = new S3({ endpoint: urls.s3, region: 'us-east-1', credentials: { ...S3_KEY }, maxAttempts: 1 })
    const place = { Bucket: 'uploads', Key: 'a' }
    await s3.createBucket(place)
    await s3.putObject({ ...place, Body: 'tea' })
    expect(await (await s3.getObject(place)).Body!.transformToString()).toBe('tea')
  },
  async volumes({ loggerhead }) {
    await loggerhead('volume create db --size 1M')
    await loggerhead('volume snapshot db monday')
  },
  'file systems': ({ loggerhead }) => loggerhead('files create home'),
  certificates: ({ loggerhead }) => loggerhead('certificate authority'),
}

async function useLaterServices(node: Node): Promise<void> {
  for (const use of Object.values(LATER_SERVICES)) await use(node)
}

test.each(['stop', 'kill'] as const)(
  `a single broker of ${COMMIT} keeps all its state after a %s`,
  { timeout: 900_000 },
  async end => {
    const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    const settings = { 'authorizer.class.name': authorizer, 'super.users': 'User:ANONYMOUS;User:ann' }
    const env = { ETCDCTL_USER: 'ann:secret' }
    const node = await createNode(await mkdtemp(join(root, 'archive-')), { settings, env })
    const { loggerhead, urls } = node
    const login = { authorization: `Basic ${base64(env.ETCDCTL_USER)}` }
    const askStore = (path: string, message: object) => callStore(urls.kv, path, message, login)
    await node.start()
    await loggerhead('topic create events -c retention.bytes=777777777')
    await loggerhead('user create ann', 'secret\n')
    await loggerhead('acl create --allow-principal ann --operation read --topic events')
    await loggerhead('quota set --name user=ann producer_byte_rate=1000')
    await loggerhead('config set broker default message.max.bytes=77777')
    await askStore('lease/grant', { ID: 7, TTL: 3_600 })
    for (const lease of [0, 7]) await askStore('kv/put', { key: base64(`key-${lease}`), lease })
    const kafka = new kafkajs.Kafka({ brokers: [node.bootstrap], logLevel: kafkajs.logLevel.NOTHING })
    const producer = kafka.producer({
      transactionalId: 'shop',
      transactionTimeout: 600_000,
      idempotent: true,
    })
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    const begin = async (value: string, offset: string) => {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'events', messages: [{ value }] })
      const topics = [{ topic: 'events', partitions: [{ partition: 0, offset }] }]
      await transaction.sendOffsets({ consumerGroupId: 'billing', topics })
      return transaction
    }
    await (await begin('committed', '1')).commit()
    await (await begin('aborted', '2')).abort()
    const open = await begin('open', '3')
    const look = async () => {
      const lines = [
        'user list',
        'acl list',
        'quota get',
        'transaction describe shop',
        'group describe billing',
      ]
      const seen: unknown[] = []
      for (const line of [...lines, 'config get broker default', 'config get topic events retention.bytes'])
        seen.push(await loggerhead(line))
      const { kvs } = await askStore('kv/range', { key: base64('key-'), range_end: base64('key.') })
      const { keys } = await askStore('lease/timetolive', { ID: 7, keys: true })
      return [...seen, kvs, keys]
    }
    const before = await look()

    await node[end]()
    await node.install(repository)
    await expect(node.start()).rejects.toThrow('loggerhead cluster upgrade')
    await node.install(await buildOf(BRIDGE))
    await node.start()
    await loggerhead('cluster upgrade --yes')
    await node[end]()
    await node.install(repository)
    await node.start()
    expect(await look()).toEqual(before)
    await open.commit()
    await useLaterServices(node)
    await node.kill()
    await node.start()
    expect((await kcatRead(node.bootstrap, 'events')).map(({ payload }) => payload)).toEqual([
      'committed',
      'open',
    ])
    expect(JSON.parse(await loggerhead('group describe billing --json'))).toMatchObject([
      { partitions: [{ committedOffset: 3 }] },
    ])
  },
)

test(`a cluster of ${COMMIT} keeps its data, and grows by a seed while clients write`, {
  timeout: 900_000,
}, async () => {
  const { cluster, urls, loggerhead, replaceAll } = await startOld()
  const untilMembers = (members: string) =>
    expect.poll(() => countMembers(cluster.node(1)), { timeout: 60_000 }).toBe(members)

  await createTopic(cluster, 'early')
  await loggerhead('produce early', 'old\n')
  await until('a put', () => callStore(urls[0]!, 'kv/put', { key: base64('old') }).catch(() => false))
  await replaceAll(await buildOf(BRIDGE))
  await untilMembers('4 vote, 0 observe')
  await loggerhead('cluster upgrade --yes')
  await untilMembers('3 vote, 1 observe')
  await replaceAll(repository)

  const writers = [await producers.kafkajs!(cluster.bootstrap, 'events'), startPutting(urls.slice(0, -1))]
  onTestFinished(async () => void (await Promise.all(writers.map(writer => writer.stop()))))
  const whenWritten = () => {
    const counts = writers.map(({ count }) => count)
    return until('both clients to write', () => writers.every(({ count }, at) => count > counts[at]! + 20))
  }
  await whenWritten()
  await useLaterServices(cluster.node(2))
  await cluster.node(NEW_ID).start()
  await untilMembers('3 vote, 2 observe')
  await loggerhead('config set broker default loggerhead.balance.mode=all loggerhead.balance.delay.ms=1000')
  await until('the new broker to have replicas', async () =>
    (await partitionsOf(cluster.node(1), 'events')).some(({ isrNodes }) => isrNodes.includes(NEW_ID)),
  )
  await whenWritten()

  const [records, puts] = await Promise.all(writers.map(writer => writer.stop()))
  expect([...records!.errors, ...puts!.errors]).toEqual([])
  const read = (await kcatRead(cluster.bootstrap, 'events')).map(({ payload }) => payload)
  expect(read.sort()).toEqual(records!.acknowledged.toSorted())
  expect(await kcatRead(cluster.bootstrap, 'early')).toMatchObject([{ payload: 'old' }])
  for (const url of urls) {
    expect((await callStore(url, 'kv/range', { key: base64('old') })).kvs).toHaveLength(1)
    expect(await readPutKeys(url)).toEqual(puts!.acknowledged.toSorted())
  }
  console.log(`${read.length} records and ${puts!.acknowledged.length} puts were written meanwhile`)
})
