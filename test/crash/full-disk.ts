/**
 * Tests a broker whose disk becomes full. First, producers fill the disk until only the broker's reserve is
 * free, which is the space that producers may not use. Then another file takes this space too.
 *
 * The broker must slow producers down first, and then refuse their records with an error. Everything else
 * must work as long as possible. When there is space again, writes must succeed without a restart.
 */

import {
  commitOffset,
  committedOffset,
  createTopic,
  deleteTopic,
  fetch,
  produce,
} from '../support/clients/requests.ts'
import { Connection, recordBatch } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep, until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { SmallDisk, type SmallDiskKind } from '../support/harness/small-disk.ts'
import { AdminChurn } from './admin-churn.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

const diskMegabytes = 128
const storageError = 56
/**
 * The maximum time until all clients are served again after space has become free. The broker needs a second
 * to notice the free space, and the machine may be busy.
 */
const resumeMs = 10_000
const filler = { topic: 'filler', partition: 0 }

const settings = {
  'loggerhead.journal.bytes': `${8 << 20}`,
  'loggerhead.disk.reserve.ratio': '0.1',
}

interface Scene {
  kind: SmallDiskKind
  disk: SmallDisk
  broker: ObservedBroker
  workload: Workload
  connection: Connection
}

export async function fullDisk(kind: SmallDiskKind, report: Report): Promise<void> {
  const disk = await SmallDisk.create(kind, diskMegabytes)
  const broker = await ObservedBroker.create({
    folder: `${disk.mountPoint}/broker`,
    settings,
    // The tmpfs also contains the broker's log file, because operators may put data and logs on the same
    // volume.
    logFile: kind === 'tmpfs' ? undefined : `${disk.mountPoint}.log`,
  })
  let workload: Workload | undefined
  try {
    await broker.process.start()
    workload = await Workload.start(broker.process)
    await workload.progress()
    const connection = await open(broker.process)
    const fixture = { kind, disk, broker, workload, connection }
    report.judge(
      `${kind} filled by producers: slowed down first, then refused at the reserve`,
      await fillByProduce(fixture),
    )
    report.judge(
      `${kind} at the reserve: other requests work, deleting a topic frees space`,
      await useAtReserve(fixture),
    )
    report.judge(`${kind} completely full: errors, but nothing else fails`, await useFull(fixture))
    report.judge(
      `${kind} full during a restart: nothing is lost, and writes continue when there is space`,
      await restartFull(fixture),
    )
    await workload.progress()
    const problems = await workload.finish()
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(`${kind} full: every log read from its start, and checked`, [
      ...problems,
      ...(await broker.check()),
    ])
  } catch (error) {
    report.fail(`${kind} full`, [
      String(error),
      String((error as Error).cause),
      ...(await broker.lastLines()),
    ])
  } finally {
    await workload?.abandon()
    await broker.process.remove()
    await disk.remove()
  }
}

const open = ({ host, port }: Endpoint) => Connection.open(host, port)

async function fillByProduce({ disk, broker, connection }: Scene): Promise<string[]> {
  const problems: string[] = []
  const reserve = await broker.metric('loggerhead_disk_reserve_bytes')
  await createTopic(connection, filler.topic, 1, { 'segment.bytes': `${4 << 20}` })
  // Leaves only 4 MiB more than the limit at which producers are slowed down. So the producers reach this
  // limit quickly.
  await disk.fill(2 * reserve + (4 << 20))
  const batch = recordBatch([{ value: Buffer.alloc(1_000_000, 'x') }])
  let throttleMs = 0
  let refused = 0
  for (let sent = 0; refused === 0 && sent < 500; sent++) {
    const { errorCode, throttleTimeMs } = await produce(connection, filler, batch)
    throttleMs = Math.max(throttleMs, throttleTimeMs)
    if (errorCode === storageError) refused++
    else if (errorCode !== 0) return [`Produce answered ${errorCode}`]
  }
  if (refused === 0) problems.push('no producer was refused')
  if (throttleMs === 0) problems.push('no producer was slowed down below twice the reserve')
  if ((await broker.metric('loggerhead_disk_refusing')) !== 1)
    problems.push('the metric does not show that producers are refused')
  if ((await broker.lines('disk-reserve-reached')).length !== 1)
    problems.push('the log does not mention that the reserve is reached')
  const available = await disk.availableBytes()
  // The journal may have used a part of the reserve, because the reserve does not limit the journal's growth.
  if (available < reserve / 8) problems.push(`${available} bytes were left of a reserve of ${reserve}`)
  return problems
}

async function useAtReserve({ broker, workload, connection }: Scene): Promise<string[]> {
  const problems: string[] = []
  const read = await fetch(connection, filler, 0)
  if (read.errorCode !== 0 || read.bytes.length === 0) problems.push(`Fetch answered ${read.errorCode}`)
  const committed = await commitOffset(connection, 'at-reserve', filler, 1)
  if (committed !== 0) problems.push(`OffsetCommit answered ${committed}`)
  const deleted = await deleteTopic(connection, filler.topic)
  if (deleted !== 0) problems.push(`DeleteTopics answered ${deleted}`)
  problems.push(...(await resumes(workload, 'the deletion of a topic')))
  if ((await broker.lines('disk-space-back')).length === 0)
    problems.push('the log does not mention that producers may write again')
  return problems
}

async function resumes(workload: Workload, what: string): Promise<string[]> {
  const began = performance.now()
  await workload.progress()
  const ms = Math.round(performance.now() - began)
  return ms > resumeMs ? [`producers and groups continued only ${ms} ms after ${what}`] : []
}

async function useFull({ disk, broker, workload, connection }: Scene): Promise<string[]> {
  const problems: string[] = []
  const target = { topic: workload.topic, partition: 0 }
  const before = (await committedOffset(connection, 'at-reserve', filler)).offset
  const churn = new AdminChurn(broker.process, target)
  churn.start()
  await until('a round of administration', () => churn.rounds > 0)
  await disk.fill()
  const refusing = async () => (await broker.metric('loggerhead_disk_refusing')) === 1
  await until('producers to be refused', refusing, resumeMs)
  // Fills the disk again, because the broker may have deleted files in the meantime.
  const isCommitRefused = async () => {
    await disk.fill()
    return churn.takeRefusals().has('OffsetCommit')
  }
  await until('OffsetCommit to be refused', isCommitRefused, 20_000, 200)
  const rounds = churn.rounds
  await until('rounds of administration', () => churn.rounds > rounds + 2)
  const produced = await produce(connection, target, recordBatch([{ value: Buffer.from('refused') }]))
  if (produced.errorCode !== storageError) problems.push(`Produce answered ${produced.errorCode}`)
  const read = await fetch(connection, target, 0)
  if (read.errorCode !== 0 || read.bytes.length === 0) problems.push(`Fetch answered ${read.errorCode}`)
  const { errorCode, offset } = await committedOffset(connection, 'at-reserve', filler)
  if (errorCode !== 0 || offset !== before) problems.push(`OffsetFetch answered ${errorCode}, ${offset}`)
  await churn.stop()
  problems.push(...(await churn.check()))
  await disk.free()
  problems.push(...(await resumes(workload, 'the disk had space again')))
  return problems
}

async function restartFull({ kind, disk, broker, workload }: Scene): Promise<string[]> {
  const problems: string[] = []
  await disk.fill()
  await sleep(1_500)
  await broker.process.kill()
  await disk.fill()
  const starts = await broker.process.start().then(
    () => true,
    () => false,
  )
  if (starts) problems.push(...(await workload.check()))
  else if (kind === 'ext4') problems.push(...(await explains(broker)))
  await disk.free()
  if (!starts) {
    await broker.process.start()
    problems.push(...(await workload.check()))
  }
  problems.push(...(await resumes(workload, 'the restarted broker had space')))
  return problems
}

/**
 * Checks that the broker explains why it cannot start on a full disk. This is not checked on the tmpfs, which
 * has no space for the log line either.
 */
async function explains(broker: ObservedBroker): Promise<string[]> {
  const lines = await broker.lastLines()
  const line = lines.find(text => text.startsWith('loggerhead: '))
  if (line && /no space left for \/.+: free some disk space/.test(line)) return []
  return ['a start without disk space does not explain what to do:', ...lines]
}
