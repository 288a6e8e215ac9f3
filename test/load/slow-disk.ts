/**
 * Tests producers that send data five times as fast as the disk can store it. The broker must slow the
 * producers down and stay within its memory limits. It must still respond in time to a client that sends only
 * a few requests.
 *
 * The disk is a loop device. A control group limits the speed of the broker's writes to it.
 */
import { join } from 'node:path'
import { createTopic } from '../support/clients/partition-requests.ts'
import { runOrThrow, sleep } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { Volume } from '../support/harness/volume.ts'
import { ControlGroup } from './control-group.ts'
import { LoadedBroker, mib, politeLine, say } from './loaded-broker.ts'
import { PacedProducer } from './paced-producer.ts'
import { problemsOf } from './polite-client.ts'

const DISK_BYTES_PER_SECOND = 8 << 20
const TIMES_FASTER = 5
const PRODUCERS = 4
const BATCH_BYTES = 500_000
const VOLUME_MEGABYTES = 6_000
const GROWTH_MAX = 1
/**
 * The maximum growth of the broker's memory. The limits for requests, the tail cache and free buffers are 64,
 * 80 and 16 MiB. The remaining 100 MiB are for the heap.
 */
const MEMORY_MIB_MAX = 64 + 80 + 16 + 100

export async function slowDisk(isLong: boolean, report: Report): Promise<void> {
  const title = `producers ${TIMES_FASTER} times faster than the disk`
  const obstacle = (await ControlGroup.obstacle('io')) ?? (await Volume.obstacle())
  if (obstacle !== undefined) return report.skip(title, `a slow disk cannot be simulated here (${obstacle})`)
  const group = await ControlGroup.create('io')
  const volume = await Volume.create(VOLUME_MEGABYTES).catch(async error => {
    await group.remove()
    throw error
  })
  try {
    const device = await runOrThrow('findmnt', ['-n', '-o', 'MAJ:MIN', volume.mountPoint])
    await group.limitWriting(device.trim(), DISK_BYTES_PER_SECOND)
    const options = {
      under: group.under,
      folder: join(volume.mountPoint, 'broker'),
      polite: { perSecond: 20 },
    }
    const problems = await LoadedBroker.load(options, broker => overload(broker, isLong))
    report.judge(`${title}: memory is stable, producers are slowed down, a polite client is served`, problems)
  } finally {
    await group.remove()
    await volume.remove()
  }
}

async function overload(broker: LoadedBroker, isLong: boolean): Promise<string[]> {
  const { polite, watch, admin } = broker
  const seconds = isLong ? 300 : 10
  watch.restart()
  await sleep(1_000)
  const baseMiB = watch.memoryMiB
  await createTopic(admin, 'fast', {}, PRODUCERS)
  const producers: PacedProducer[] = []
  for (let partition = 0; partition < PRODUCERS; partition++) {
    const bytesPerSecond = (DISK_BYTES_PER_SECOND * TIMES_FASTER) / PRODUCERS
    const pace = { topic: 'fast', partition, batchBytes: BATCH_BYTES, bytesPerSecond }
    producers.push(new PacedProducer(await broker.connect(), pace))
  }
  await polite.take()
  watch.restart()
  await sleep(seconds * 1_000)
  const seen = await polite.take()
  const sum = (field: 'acknowledgedBytes' | 'heldBackBytes') =>
    producers.reduce((total, producer) => total + producer[field], 0)
  const rate = sum('acknowledgedBytes') / seconds
  const heldBack = sum('heldBackBytes')
  const growth = watch.memoryGrowth
  for (const producer of producers) producer.stop()
  say(
    `${mib(baseMiB)} idle, at most ${mib(watch.memoryPeakMiB)}, at the end ${mib(watch.memoryEndMiB)}, ${growth.toFixed(2)} MiB/min`,
  )
  say(
    `acknowledged ${(rate / 1e6).toFixed(1)} MB/s, held back ${(heldBack / seconds / 1e6).toFixed(1)} MB/s; polite client: ${politeLine(seen)}`,
  )
  const found = [...problemsOf(seen), ...producers.flatMap(({ errors }) => errors)]
  if (heldBack === 0) found.push('no producer was slowed down')
  if (rate > DISK_BYTES_PER_SECOND * 2) found.push('the disk was not slowed down')
  if (sum('acknowledgedBytes') === 0) found.push('no batch was acknowledged')
  if (watch.memoryPeakMiB > baseMiB + MEMORY_MIB_MAX)
    found.push(measured(`memory increased by ${mib(watch.memoryPeakMiB - baseMiB)}`))
  if (isLong && growth >= GROWTH_MAX)
    found.push(measured(`memory grows by ${growth.toFixed(2)} MiB a minute`))
  await broker.release()
  found.push(...(await polite.finish()))
  return found
}
