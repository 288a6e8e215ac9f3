/**
 * Upgrades three brokers one after another while clients write, with real processes of two builds: this one,
 * and a copy of its sources that knows one more feature level with a new metadata record.
 *
 * It takes a minute, so it runs only in the long form. `src/cluster/membership/rolling-upgrade.test.ts` tests
 * the same in virtual time.
 */
import { cp, mkdtemp, readFile, rm, symlink, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { LEVEL_FEATURE, NEWEST_LEVEL } from '../../src/cluster/metadata/feature-level.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { UpdateFeatures } from '../../src/protocol/messages/update-features.ts'
import { ask, createTopic, startCluster, whenInSync } from '../../test/support/harness/kraft-cluster.ts'
import { until } from '../../test/support/harness/process.ts'
import { kcatRead } from '../kcat/client.ts'
import { producers } from './producers.ts'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const NEXT_LEVEL = NEWEST_LEVEL + 1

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

test('brokers are upgraded while clients write, and one goes back, until the level is raised', {
  timeout: 600_000,
}, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-upgrade-'))
  const next = join(folder, 'next')
  await copyNextBuild(next)
  const linkOf = (nodeId: number) => join(folder, `build-${nodeId}`)
  for (const nodeId of [1, 2, 3]) await symlink(repository, linkOf(nodeId))
  const cluster = await startCluster('loggerhead', undefined, linkOf)
  const restart = async (nodeId: number, build: string) => {
    const node = cluster.node(nodeId)
    if (node.isRunning) expect(await node.stop()).toBe(0)
    await unlink(linkOf(nodeId))
    await symlink(build, linkOf(nodeId))
    await node.start()
    await whenInSync(cluster, 'events')
  }
  const raise = () =>
    until('the controller', async () => {
      const featureUpdates = [{ feature: LEVEL_FEATURE, maxVersionLevel: NEXT_LEVEL }]
      const { errorCode, errorMessage } = await ask(cluster.node(1), UpdateFeatures, 2, { featureUpdates })
      return errorCode !== ErrorCode.NOT_CONTROLLER && { errorCode, errorMessage }
    })
  try {
    await createTopic(cluster, 'events', { partitions: 3 })
    const writing = await producers.kafkajs!(cluster.bootstrap, 'events')
    for (const nodeId of [1, 2, 3]) await restart(nodeId, next)
    await restart(2, repository)
    await createTopic(cluster, 'created-by-two-builds')
    expect(await raise()).toMatchObject({
      errorCode: ErrorCode.INVALID_UPDATE_VERSION,
      errorMessage: expect.stringContaining(`broker 2 (up to ${NEWEST_LEVEL})`),
    })
    await restart(2, next)
    expect(await raise()).toMatchObject({ errorCode: ErrorCode.NONE })
    await createTopic(cluster, 'with-the-new-record')

    await expect(restart(3, repository)).rejects.toThrow(
      /start the newer version that ran here before|upgrade it to the version/i,
    )
    await restart(3, next)
    const { acknowledged, errors } = await writing.stop()
    expect(errors).toEqual([])
    const read = new Set((await kcatRead(cluster.bootstrap, 'events')).map(({ payload }) => payload))
    expect(acknowledged.filter(value => !read.has(value))).toEqual([])
  } finally {
    await cluster.remove()
    await rm(folder, { recursive: true, force: true })
  }
})
