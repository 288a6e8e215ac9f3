/**
 * Upgrades three brokers one after another while clients write, with real processes of two builds: from the
 * last release to this build, and from this build to a copy of its sources that knows one more feature level
 * with a new metadata record.
 *
 * It takes minutes and needs the history of the repository, so it runs only in the long form.
 * `src/cluster/membership/rolling-upgrade.test.ts` tests the same in virtual time.
 */
import { cp, mkdtemp, readFile, rm, symlink, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { LEVEL_FEATURE, NEWEST_LEVEL } from '../../src/cluster/metadata/feature-level.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { UpdateFeatures } from '../../src/protocol/messages/update-features.ts'
import { work } from '../../src/queue.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { checkOut } from '../../test/support/harness/check-out.ts'
import { ask, createTopic, startCluster, whenInSync } from '../../test/support/harness/kraft-cluster.ts'
import { freePort, runOrThrow, until } from '../../test/support/harness/process.ts'
import { kcatRead } from '../kcat/client.ts'
import { producers } from './producers.ts'
import { readPutKeys, startPutting } from './puts.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const RELEASE = '5f19fc2c'
const NEXT_LEVEL = NEWEST_LEVEL + 1
const PATIENTLY = { timeout: 90_000 }

/** The differences between this build and the next one, which writes a new record with each topic. */
const changes: readonly (readonly [file: string, before: string, after: string])[] = [
  ['metadata/feature-level.ts', 'FeatureLevel = {', `FeatureLevel = { NEXT: ${NEXT_LEVEL},`],
  [
    'metadata/metadata-records.ts',
    'const CODECS: Codecs = {',
    'const CODECS: Codecs = { note: { number: 99, encode: () => ({ key: Buffer.of(0, 99), value: Buffer.of(0, 0) }), decode: () => ({}) },',
  ],
  [
    'controller/controller.ts',
    '    return { topicId, changes }',
    `    if (this.#metadata.featureLevel >= ${NEXT_LEVEL}) changes.push({ type: 'note' })\n    return { topicId, changes }`,
  ],
]

async function copyNextBuild(folder: string): Promise<void> {
  for (const path of ['src', 'ui', 'bin', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json'])
    await cp(join(repository, path), join(folder, path), { recursive: true })
  await symlink(join(repository, 'node_modules'), join(folder, 'node_modules'))
  for (const [file, before, after] of changes) {
    const path = join(folder, 'src/cluster', file)
    const text = await readFile(path, 'utf8')
    expect(text.split(before), `${file} has changed: ${before}`).toHaveLength(2)
    await writeFile(path, text.replace(before, after))
  }
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-upgrade-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

/** Starts three brokers of a build with the topic `events`. Each can be restarted with another build. */
async function startBuild(first: string, settingsOf?: (nodeId: number) => Record<string, string>) {
  const folder = await temporaryFolder()
  const linkOf = (nodeId: number) => join(folder, `build-${nodeId}`)
  for (const nodeId of [1, 2, 3]) await symlink(first, linkOf(nodeId))
  const cluster = await startCluster('loggerhead', settingsOf, linkOf)
  onTestFinished(() => cluster.remove())
  await createTopic(cluster, 'events', { partitions: 3 })
  const restart = async (nodeId: number, build: string) => {
    const node = cluster.node(nodeId)
    if (node.isRunning) expect(await node.stop()).toBe(0)
    await unlink(linkOf(nodeId))
    await symlink(build, linkOf(nodeId))
    await node.start()
    await whenInSync(cluster, 'events')
  }
  const raise = (maxVersionLevel: number) =>
    until('the controller', async () => {
      const featureUpdates = [{ feature: LEVEL_FEATURE, maxVersionLevel }]
      const { errorCode, errorMessage } = await ask(cluster.node(1), UpdateFeatures, 2, { featureUpdates })
      return errorCode !== ErrorCode.NOT_CONTROLLER && { errorCode, errorMessage }
    })
  return { cluster, restart, raise }
}

async function levelOf(node: Endpoint): Promise<number> {
  const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const { finalizedFeatures } = await ask(node, ApiVersions, 3, software)
  return finalizedFeatures.find(({ name }) => name === LEVEL_FEATURE)!.maxVersionLevel
}

/** Starts a consumer group and a share group on `events`, and returns the values that each has received. */
async function startReading(bootstrap: string) {
  const [consumed, worked] = [new Set<string>(), new Set<string>()]
  const brokers = bootstrap.split(',')
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'readers' })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'events', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void consumed.add(String(message.value)) })
  const options = { brokers, group: 'workers', topics: ['events'], from: 'start' as const, concurrency: 10 }
  const worker = await work(options, job => void worked.add(String(job.value)))
  onTestFinished(() => worker.close())
  return [consumed, worked]
}

test(`brokers of ${RELEASE} are upgraded under load, and lose no acknowledged write`, {
  timeout: 1_200_000,
}, async () => {
  const released = join(await temporaryFolder(), RELEASE)
  await checkOut(RELEASE, released)
  const urls = await Promise.all([1, 2, 3].map(async () => `http://127.0.0.1:${await freePort()}`))
  const { cluster, restart, raise } = await startBuild(released, nodeId => ({
    'loggerhead.kv.listeners': urls[nodeId - 1]!,
  }))
  const firstLevel = await levelOf(cluster.node(1))
  const received = await startReading(cluster.bootstrap)
  const writers = [
    await producers.kafkajs!(cluster.bootstrap, 'events'),
    await producers.kcat!(cluster.bootstrap, 'events'),
    startPutting(urls),
  ]
  const stopWriting = () => Promise.all(writers.splice(0).map(writer => writer.stop()))
  onTestFinished(async () => void (await stopWriting()))
  const whenWritten = () => {
    const counts = writers.map(({ count }) => count)
    const haveWritten = () => writers.every(({ count }, at) => count > counts[at]! + 50)
    return until('all clients to write', haveWritten, 120_000)
  }
  const install = async (nodeId: number, build: string) => {
    await restart(nodeId, build)
    for (const topic of ['__consumer_offsets', '__share_group_state', '__kv'])
      await whenInSync(cluster, topic)
    await whenWritten()
  }

  await whenWritten()
  await install(1, repository)
  await createTopic(cluster, 'created-by-two-builds')
  for (const nodeId of [2, 3]) await install(nodeId, repository)
  await install(2, released)
  if (firstLevel < NEWEST_LEVEL)
    expect(await raise(NEWEST_LEVEL)).toMatchObject({ errorCode: ErrorCode.INVALID_UPDATE_VERSION })
  await cluster.node(2).kill()
  await install(2, repository)
  const upgrade = ['bin/loggerhead.js', 'cluster', 'upgrade', '--yes', '-b', cluster.bootstrap]
  await runOrThrow(process.execPath, upgrade, { cwd: repository })
  for (const node of cluster.nodes) await expect.poll(() => levelOf(node), PATIENTLY).toBe(NEWEST_LEVEL)
  await whenWritten()
  await cluster.node(3).kill()
  await install(3, repository)

  const written = await stopWriting()
  expect(written.flatMap(({ errors }) => errors)).toEqual([])
  const keys = written.pop()!.acknowledged
  const values = written.flatMap(({ acknowledged }) => acknowledged)
  const read = (await kcatRead(cluster.bootstrap, 'events')).map(({ payload }) => payload)
  expect(read.sort()).toEqual(values.toSorted())
  for (const seen of received)
    await expect.poll(() => values.filter(value => !seen.has(value)), PATIENTLY).toEqual([])
  for (const url of urls) expect(await readPutKeys(url)).toEqual(keys.toSorted())
  console.log(`${values.length} records and ${keys.length} keys, from level ${firstLevel} to ${NEWEST_LEVEL}`)
})

test('brokers are upgraded while clients write, and one goes back, until the level is raised', {
  timeout: 600_000,
}, async () => {
  const next = await temporaryFolder()
  await copyNextBuild(next)
  const { cluster, restart, raise } = await startBuild(repository)
  const writing = await producers.kafkajs!(cluster.bootstrap, 'events')
  for (const nodeId of [1, 2, 3]) await restart(nodeId, next)
  await restart(2, repository)
  await createTopic(cluster, 'created-by-two-builds')
  expect(await raise(NEXT_LEVEL)).toMatchObject({
    errorCode: ErrorCode.INVALID_UPDATE_VERSION,
    errorMessage: expect.stringContaining(`broker 2 (up to ${NEWEST_LEVEL})`),
  })
  await restart(2, next)
  expect(await raise(NEXT_LEVEL)).toMatchObject({ errorCode: ErrorCode.NONE })
  await createTopic(cluster, 'with-the-new-record')

  await expect(restart(3, repository)).rejects.toThrow(
    /start the newer version that ran here before|upgrade it to the version/i,
  )
  await restart(3, next)
  const { acknowledged, errors } = await writing.stop()
  expect(errors).toEqual([])
  const read = new Set((await kcatRead(cluster.bootstrap, 'events')).map(({ payload }) => payload))
  expect(acknowledged.filter(value => !read.has(value))).toEqual([])
})
