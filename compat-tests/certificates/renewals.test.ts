/**
 * Lets a certificate of 60 s be renewed ten times, while four clients reconnect all the time. Each of them
 * verifies the chain and the name. The name is `localhost`, because no other one needs no name server.
 */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from 'node:tls'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { launchLines, run, sleep, until } from '../../test/support/harness/process.ts'
import { etcdTools } from '../etcd/pair.ts'
import { AcmeCluster, addressOf } from './acme-cluster.ts'

const RENEWALS = 10
const HOST = 'localhost'
/** A request for Metadata of version 1, without topics. */
const METADATA = Buffer.from('0000000e0003000100000001ffff00000000', 'hex')

const missing = ['kcat', 'java'].filter(program => spawnSync(program, ['-h']).error)
if (missing.length > 0) process.stderr.write(`SKIPPED: .ci/prepare installs ${missing.join(', ')}\n`)

/** Connects once to a broker. Rejects if anything fails. */
type Client = (nodeId: number) => Promise<unknown>

async function clientsOf(cluster: AcmeCluster): Promise<Record<string, Client>> {
  const { pebble } = cluster
  const root = pebble.path('root.pem')
  const etcdctl = await goProgram('etcdctl', etcdTools)
  const quietly = async (command: string, ...args: string[]) => {
    const { code, stderr } = await run(command, args)
    if (code !== 0 || stderr !== '') throw new Error(`exit ${code}: ${stderr}`)
  }
  const broker = (nodeId: number) => `${HOST}:${cluster.portsOf(nodeId).kafka}`
  const ofKcat = ['security.protocol=ssl', 'ssl.endpoint.identification.algorithm=https']
  ofKcat.push(`ssl.ca.location=${root}`, 'broker.address.family=v4')
  return {
    kcat: nodeId => quietly('kcat', '-L', '-b', broker(nodeId), ...ofKcat.flatMap(one => ['-X', one])),
    etcdctl: nodeId =>
      quietly(
        etcdctl,
        `--endpoints=https://${HOST}:${cluster.portsOf(nodeId).service}`,
        `--cacert=${root}`,
        'put',
        'a',
        'b',
      ),
    async kafkajs(nodeId) {
      const options = { ssl: { ca: pebble.root }, retry: { retries: 0 }, connectionTimeout: 10_000 }
      const admin = new kafkajs.Kafka({ ...options, brokers: [broker(nodeId)], logLevel: 0 }).admin()
      await admin.connect()
      await admin.describeCluster().finally(() => admin.disconnect())
    },
  }
}

async function startCluster(): Promise<AcmeCluster> {
  const cluster = await AcmeCluster.forTest({
    profiles: { minute: 60 },
    settings: ({ kafka, service }) => ({
      'advertised.listeners': `SSL://${HOST}:${kafka}`,
      'loggerhead.acme.names': HOST,
      'loggerhead.acme.profile': 'minute',
      'loggerhead.kv.listeners': `https://${HOST}:${service}`,
    }),
  })
  // Pebble's own window reaches the end of the certificate, which would leave a busy machine only 10 s.
  cluster.pebble.onExchange = ({ step, answer }) =>
    step === 'download' && cluster.pebble.suggestRenewal(answer, Date.now() + 15_000, Date.now() + 25_000)
  await cluster.pebble.point(HOST, addressOf(1))
  await cluster.start()
  await cluster.whenServed([HOST])
  return cluster
}

const options = { timeout: 900_000, skip: goMissing !== undefined || missing.length > 0 }

test('no handshake fails during ten renewals, and an open connection outlives them', options, async () => {
  await Promise.all([ensureKafkaJars(), goProgram('etcdctl', etcdTools)])
  const cluster = await startCluster()
  const { pebble } = cluster
  const clients = await clientsOf(cluster)
  const outcomes: Record<string, string[]> = { java: [], kafkajs: [], kcat: [], etcdctl: [] }
  const brokers = cluster.nodeIds.map(nodeId => `${HOST}:${cluster.portsOf(nodeId).kafka}`)
  const args = javaArguments(join(import.meta.dirname, 'Reconnects.java'), [
    pebble.path('root.pem'),
    ...brokers,
  ])
  const java = launchLines('java', args, pebble.path('java.log'), line => outcomes.java!.push(line))
  let isDone = false
  const loops = Object.entries(clients).map(async ([name, client]) => {
    for (let turn = 0; !isDone; turn++) {
      outcomes[name]!.push(await client((turn % 3) + 1).then(() => 'ok', String))
      await sleep(100)
    }
  })
  const open = connect({ host: HOST, port: cluster.portsOf(2).kafka, ca: pebble.root })
  const stop = () => {
    isDone = true
    java.kill('SIGKILL')
    open.destroy()
  }
  onTestFinished(stop)
  const ask = async () => {
    open.write(METADATA)
    await once(open, 'data', { signal: AbortSignal.timeout(10_000) })
  }
  // The store must start, and a cold JVM on a busy machine may be too slow for its first handshake.
  await until('all clients', () => Object.values(outcomes).every(list => list.includes('ok')), 120_000)
  for (const list of Object.values(outcomes)) list.splice(0, list.indexOf('ok'))

  const failedHandshakes = () => cluster.log.match(/.*tls-failed.*/g)
  const failedBefore = failedHandshakes()
  const certificates = [await cluster.whenServed([HOST])]
  while (certificates.length <= RENEWALS) {
    await ask()
    certificates.push(await cluster.whenServed([HOST], certificates.at(-1)))
  }
  await sleep(2_000)
  await ask()
  expect(+open.getPeerX509Certificate()!.validToDate).toBeLessThan(Date.now())
  expect(java.isRunning).toBe(true)
  expect.soft(failedHandshakes()).toEqual(failedBefore)
  stop()
  await Promise.all(loops)

  for (const [name, list] of Object.entries(outcomes)) {
    const failures = list.filter(outcome => outcome !== 'ok')
    console.log(`${name}: ${list.length} tries, ${failures.length} failed`)
    expect.soft(failures, name).toEqual([])
    expect.soft(list.length, name).toBeGreaterThan(5 * RENEWALS)
  }
  const keys = certificates.map(({ publicKey }) => publicKey.export({ format: 'jwk' }).x)
  expect(new Set(keys).size).toBe(RENEWALS + 1)
  const [, ...renewals] = pebble.exchangesOf('order')
  expect(renewals.filter(({ payload }) => !payload.replaces)).toEqual([])
})
