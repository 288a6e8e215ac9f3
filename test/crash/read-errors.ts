/**
 * Tests a broker that cannot read some of its files.
 *
 * The affected partitions must return errors, and the other partitions must work as before. When the disk
 * works again, all records must be readable. In one test, strace injects errors when the broker reads the
 * files of one partition. In the other test, the end of a disk image is missing.
 */

import { createTopic, fetch, listOffset, produce } from '../support/clients/requests.ts'
import { Connection, readBatches, recordBatch } from '../support/clients/wire.ts'
import { injectFault, injectionObstacle, readCalls } from '../support/harness/injection.ts'
import { run } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { Volume } from '../support/harness/volume.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

const storageError = 56
const topic = 'read'
/**
 * The tail cache, which keeps the newest records in memory, is turned off. So the broker reads all records
 * from files. The segments are small, so that each partition has several.
 */
const settings = { 'loggerhead.tail.cache.bytes': '0', 'log.segment.bytes': `${1 << 20}` }
const batchBytes = 200_000

export async function injectedReadErrors(report: Report): Promise<void> {
  const obstacle = await injectionObstacle()
  if (obstacle) return report.skip('read errors of one partition', obstacle)
  const { folder, remove } = await temporaryFolder()
  const broker = await ObservedBroker.create({ folder, settings })
  let workload: Workload | undefined
  try {
    await broker.process.start()
    workload = await Workload.start(broker.process)
    await workload.progress()
    const connection = await Connection.open(broker.process.host, broker.process.port)
    const numbers = await fillPartitions(connection, 2, 20)
    const { pid, logFolder, logFile } = broker.process
    const paths = [`${logFolder}/${topic}-0/00000000000000000000.log`]
    const fault = await injectFault(pid, { inject: `${readCalls}:error=EIO`, paths }, logFile)
    const problems = await underFault(connection, broker)
    await workload.progress()
    await fault.end()
    problems.push(...(await readAll(connection, 0, numbers)), ...(await workload.finish()))
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(
      'read errors of one partition: returned to clients, others served, gone when the disk works',
      [...problems, ...(await broker.check())],
    )
  } catch (error) {
    report.fail('read errors of one partition', [String(error), ...(await broker.lastLines())])
  } finally {
    await workload?.abandon()
    await broker.process.remove()
    await remove()
  }
}

async function underFault(connection: Connection, broker: ObservedBroker): Promise<string[]> {
  const problems: string[] = []
  const expectCode = (what: string, found: number, wanted: number) => {
    if (found !== wanted) problems.push(`${what} answered ${found} instead of ${wanted}`)
  }
  const [bad, good] = [0, 1].map(partition => ({ topic, partition }))
  expectCode('Fetch of the bad partition', (await fetch(connection, bad!, 0)).errorCode, storageError)
  expectCode('Fetch of the good partition', (await fetch(connection, good!, 0)).errorCode, 0)
  expectCode('ListOffsets by time', (await listOffset(connection, bad!, 1)).errorCode, storageError)
  expectCode('ListOffsets of the end', (await listOffset(connection, bad!, -1)).errorCode, 0)
  const batch = recordBatch([{ value: numbered(0) }])
  expectCode('Produce to the good partition', (await produce(connection, good!, batch)).errorCode, 0)
  if ((await broker.lines('disk-error')).length === 0) problems.push('no log line names the file')
  if ((await broker.lines('unknown-error')).length > 0) problems.push('a log line calls it a defect')
  if ((await broker.metric('loggerhead_log_directory_offline')) !== 0)
    problems.push('the directory went offline because of a failed read')
  return problems
}

const numbered = (number: number) => Buffer.from(`${number} ${'.'.repeat(batchBytes)}`)

/**
 * Creates the topic, and writes numbered batches to each partition. Returns the number of batches in each
 * partition.
 */
async function fillPartitions(connection: Connection, partitions: number, batches: number): Promise<number> {
  const created = await createTopic(connection, topic, partitions)
  if (created !== 0) throw new Error(`CreateTopics answered ${created}`)
  for (let partition = 0; partition < partitions; partition++)
    for (let number = 0; number < batches; number++) {
      const batch = recordBatch([{ value: numbered(number) }])
      const { errorCode } = await produce(connection, { topic, partition }, batch)
      if (errorCode !== 0) throw new Error(`Produce answered ${errorCode}`)
    }
  return batches
}

async function readAll(connection: Connection, partition: number, count: number): Promise<string[]> {
  for (let next = 0; next < count;) {
    const { errorCode, bytes } = await fetch(connection, { topic, partition }, next)
    if (errorCode !== 0) return [`Fetch of ${partition} at ${next} answered ${errorCode}`]
    const records = readBatches(bytes).filter(({ offset }) => offset >= next)
    if (records.length === 0) return [`Fetch of ${partition} at ${next} gave nothing`]
    for (const { offset, value } of records) {
      if (!value?.equals(numbered(offset))) return [`partition ${partition} has another value at ${offset}`]
      next = offset + 1
    }
  }
  return []
}

const volumeMegabytes = 64
const volumePartitions = 4

/**
 * Tests a broker with two log directories. For some time, the broker cannot read the last part of the disk
 * with the second directory.
 */
export async function lostEnd(report: Report): Promise<void> {
  const what = 'a disk that has lost its end'
  const volume = await Volume.create(volumeMegabytes)
  const { folder, remove } = await temporaryFolder()
  const bad = `${volume.mountPoint}/data`
  const broker = await ObservedBroker.create({ folder, settings, roots: [`${folder}/good`, bad] })
  try {
    await broker.process.start()
    let connection = await Connection.open(broker.process.host, broker.process.port)
    const numbers = await fillPartitions(connection, volumePartitions, 50)
    // The broker is restarted, because it moves all records from the journal to the segments when it stops.
    await broker.process.stop()
    await volume.sync()
    await broker.process.start()
    connection = await Connection.open(broker.process.host, broker.process.port)
    await volume.loseEnd(0.8)
    await run('find', [
      bad,
      '-name',
      '*.log',
      '-exec',
      'dd',
      'if={}',
      'iflag=nocache',
      'count=0',
      'status=none',
      ';',
    ])
    const codes = await Promise.all(
      Array.from(
        { length: volumePartitions },
        async (_, partition) => (await readAll(connection, partition, numbers))[0],
      ),
    )
    const problems = codes.filter(
      code => code !== undefined && !code.endsWith(`answered ${storageError}`),
    ) as string[]
    if (codes.every(code => code === undefined))
      problems.push('every record could be read, so nothing was missing')
    if (codes.every(code => code !== undefined)) problems.push('no partition could be read')
    await volume.findEnd()
    for (let partition = 0; partition < volumePartitions; partition++)
      problems.push(...(await readAll(connection, partition, numbers)))
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(`${what}: errors for the missing part, and none when it is back`, [
      ...problems,
      ...(await broker.check()),
    ])
  } catch (error) {
    report.fail(what, [String(error), ...(await broker.lastLines())])
  } finally {
    await broker.process.remove()
    await volume.remove()
    await remove()
  }
}
