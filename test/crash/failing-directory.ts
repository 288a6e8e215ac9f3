/**
 * Tests a broker with two log directories on separate disks.
 *
 * If one disk fails, its partitions return errors, and the broker still serves the other partitions. If the
 * other disk fails too, the process exits with one clear log line. After the next start, no acknowledged
 * record is missing.
 */
import { existsSync } from 'node:fs'
import { fetch, produce, type TopicPartition } from '../support/clients/requests.ts'
import { Connection, recordBatch } from '../support/clients/wire.ts'
import { until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { Volume } from '../support/harness/volume.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

const storageError = 56
const volumeMegabytes = 512

export async function failingDirectories(report: Report): Promise<void> {
  for (const first of [1, 0] as const) await failingDirectory(first, report)
}

/** `first` is the number of the disk that fails first. Disk 0 contains the cluster's metadata. */
async function failingDirectory(first: 0 | 1, report: Report): Promise<void> {
  const what = first === 0 ? 'the log directory of the metadata fails' : 'one of two log directories fails'
  const { folder, remove } = await temporaryFolder()
  const volumes = [await Volume.create(volumeMegabytes), await Volume.create(volumeMegabytes)]
  const roots = volumes.map(({ mountPoint }) => `${mountPoint}/data`)
  const broker = await ObservedBroker.create({ folder, settings: {}, roots })
  let workload: Workload | undefined
  try {
    await broker.process.start()
    workload = await Workload.start(broker.process)
    await workload.progress()
    const fixture = { broker, workload, roots, volumes }
    report.judge(`${what}: the other is still served`, await failOne(fixture, first))
    report.judge(`${what}: the process exits when the last one fails`, await failLast(fixture, first))
    for (const volume of volumes) await volume.restorePower()
    await broker.process.start()
    const problems = await workload.check()
    await workload.progress()
    problems.push(...(await workload.finish()))
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(`${what}: the next start has all data`, [...problems, ...(await broker.check())])
  } catch (error) {
    report.fail(what, [String(error), ...(await broker.lastLines())])
  } finally {
    await workload?.abandon()
    await broker.process.remove()
    for (const volume of volumes) await volume.remove()
    await remove()
  }
}

interface Scene {
  broker: ObservedBroker
  workload: Workload
  roots: string[]
  volumes: Volume[]
}

async function failOne({ broker, workload, roots, volumes }: Scene, first: number): Promise<string[]> {
  const problems: string[] = []
  const isIn = (root: string, partition: number) => existsSync(`${root}/${workload.topic}-${partition}`)
  const hasFolder = ({ partition }: TopicPartition) => roots.some(root => isIn(root, partition))
  await until('every partition to have its folder', () => workload.partitions.every(hasFolder))
  const isBad = (partition: number) => isIn(roots[first]!, partition)
  const bad = workload.partitions.filter(({ partition }) => isBad(partition))
  const good = workload.partitions.filter(({ partition }) => !isBad(partition))
  if (bad.length === 0 || good.length === 0) return ['the partitions are not on both disks']
  await volumes[first]!.cutPower()
  await until('the directory to be offline', async () => (await broker.lines('log-dir-offline')).length > 0)
  const acknowledgedIn = (place: TopicPartition) => workload.checker.partition(place).acknowledged
  const before = good.map(acknowledgedIn)
  await until('the other partitions to be served', () =>
    good.every((place, index) => acknowledgedIn(place) > before[index]! + 50),
  )
  const connection = await Connection.open(broker.process.host, broker.process.port)
  const target = { topic: workload.topic, partition: bad[0]!.partition }
  const produced = await produce(connection, target, recordBatch([{ value: Buffer.from('lost') }]))
  if (produced.errorCode !== storageError) problems.push(`Produce answered ${produced.errorCode}`)
  const read = await fetch(connection, target, 0)
  if (read.errorCode !== storageError) problems.push(`Fetch answered ${read.errorCode}`)
  if ((await broker.metric('loggerhead_log_directory_offline')) !== 1)
    problems.push('the metric shows no offline directory')
  if (!broker.process.isRunning) problems.push('the broker has ended')
  connection.close()
  return problems
}

async function failLast({ broker, volumes }: Scene, first: number): Promise<string[]> {
  const problems: string[] = []
  await volumes[1 - first]!.cutPower()
  await until('the broker to exit', () => !broker.process.isRunning)
  const code = await broker.process.stop()
  if (code !== 1) problems.push(`the broker exited with ${code}`)
  const [line, ...more] = await broker.lines('failed')
  if (!line || more.length > 0 || !/all log directories are offline/.test(`${line.text}`))
    problems.push('the log does not end with one clear line:', ...(await broker.lastLines()))
  return problems
}
