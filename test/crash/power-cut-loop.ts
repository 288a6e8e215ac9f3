/**
 * Cuts the power of a broker under load again and again, and restarts the broker with the same folder. No
 * acknowledged record may be lost.
 *
 * A negative control proves that the simulated power cut really loses unsynced data. In this control, the
 * broker acknowledges records before they are on disk. The control passes only if a power cut loses an
 * acknowledged record.
 */
import { type BrokerKind, type BrokerProcess, createBroker } from '../support/harness/broker.ts'
import type { Draw } from '../support/harness/draw.ts'
import { sleep } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { Volume } from '../support/harness/volume.ts'
import { Workload } from './workload.ts'

const volumeMegabytes = 2_048

export async function powerCutLoop(
  kind: BrokerKind,
  rounds: number,
  draw: Draw,
  report: Report,
): Promise<void> {
  const volume = await Volume.create(volumeMegabytes)
  const broker = await createBroker(kind, { folder: `${volume.mountPoint}/broker` })
  // Syncs the files that the test has created, because they must survive the power cuts.
  await volume.sync()
  let workload: Workload | undefined
  try {
    await broker.start()
    workload = await Workload.start(broker)
    for (let round = 1; round <= rounds; round++) {
      await workload.progress()
      await sleep(draw(1_000))
      const problems = await cutAndCheck(volume, broker, workload)
      report.judge(`power cut ${round}/${rounds}: ${workload.acknowledged} records acknowledged`, problems)
      if (problems.length > 0) return
    }
    await workload.progress()
    report.judge('power cut: every log was read from its start', await workload.finish())
  } finally {
    await workload?.abandon()
    await broker.remove()
    await volume.remove()
  }
}

/**
 * Cuts the power while the broker runs, restarts the broker, and returns the problems. If the broker were
 * killed before the power cut, the kernel could still write unsynced data to the disk.
 */
async function cutAndCheck(volume: Volume, broker: BrokerProcess, workload: Workload): Promise<string[]> {
  await volume.cutPower()
  await broker.kill()
  await volume.restorePower()
  await broker.start()
  return workload.check()
}

/**
 * Runs the negative control, which proves that a power cut loses unsynced records. Each round has a new disk,
 * and passes only if an acknowledged record is lost.
 */
export async function negativeControl(
  kind: BrokerKind,
  rounds: number,
  draw: Draw,
  report: Report,
): Promise<void> {
  for (let round = 1; round <= rounds; round++) {
    const what = `negative control ${round}/${rounds}: a power cut loses unsynced acknowledged records`
    const losses = await lossesUnsynced(kind, draw)
    if (losses.length > 0) report.pass(`${what} (${losses[0]})`)
    else report.fail(what, ['nothing was lost, so the cut proves nothing'])
  }
}

/**
 * The settings with which Loggerhead acknowledges records before they are on disk. Apache Kafka does this by
 * default.
 */
const unsynced = {
  'log.flush.interval.messages': '9223372036854775807',
  'loggerhead.unsynced.acks.enable': 'true',
}

async function lossesUnsynced(kind: BrokerKind, draw: Draw): Promise<string[]> {
  const volume = await Volume.create(volumeMegabytes)
  const settings = kind === 'loggerhead' ? unsynced : {}
  const broker = await createBroker(kind, { folder: `${volume.mountPoint}/broker`, settings })
  let workload: Workload | undefined
  try {
    await broker.start()
    workload = await Workload.start(broker)
    // Syncs the files that the broker has written so far. Otherwise the broker might not be able to start
    // again after the power cut.
    await workload.progress()
    await volume.sync()
    await workload.progress()
    await sleep(500 + draw(500))
    await cutAndCheck(volume, broker, workload)
    return workload.checker.verdict.lost
  } finally {
    await workload?.abandon()
    await broker.remove()
    await volume.remove()
  }
}
