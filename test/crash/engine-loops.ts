/**
 * Tests that storage engines lose no data if their process is killed or the power fails.
 *
 * A negative control proves that the simulated power cut really loses unsynced data. In this control, the
 * process writes batches without syncing them, but reports them as durable. The control passes only if a
 * power cut loses one of these batches.
 */
import { join } from 'node:path'
import type { Draw } from '../support/harness/draw.ts'
import type { Report } from '../support/harness/report.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { Volume } from '../support/harness/volume.ts'
import { type EngineKind, engineKinds } from './engine-batches.ts'
import { EngineTrial } from './engine-trial.ts'

const volumeMegabytes = 256

export async function engineKillLoop(rounds: number, draw: Draw, report: Report): Promise<void> {
  for (const kind of engineKinds) {
    const { folder, remove } = await temporaryFolder()
    try {
      const trial = new EngineTrial(kind, join(folder, kind), draw)
      const cut = async (kill: () => void) => kill()
      await playRounds(`${kind}, kill -9`, rounds, report, trial, () =>
        trial.play({ cut, promise: 'written' }),
      )
    } finally {
      await remove()
    }
  }
}

export async function enginePowerLoop(rounds: number, draw: Draw, report: Report): Promise<void> {
  for (const kind of engineKinds) {
    const volume = await Volume.create(volumeMegabytes)
    try {
      const trial = new EngineTrial(kind, join(volume.mountPoint, kind), draw)
      const play = () => trial.play({ cut: powerCut(volume), promise: 'durable' })
      await playRounds(`${kind}, power cut`, rounds, report, trial, play)
    } finally {
      await volume.remove()
    }
  }
}

/**
 * The maximum number of power cuts in one round of the negative control. A power cut right after a flush
 * loses nothing, but at least one of the power cuts must lose a batch.
 */
const controlCuts = 5

/**
 * Runs the negative control, which proves that a power cut loses unsynced batches. Each power cut happens on
 * a new disk.
 */
export async function engineControl(rounds: number, draw: Draw, report: Report): Promise<void> {
  for (let round = 1; round <= rounds; round++) {
    for (const kind of engineKinds) {
      const what = `${kind}, negative control ${round}/${rounds}: what was not synced is lost by a power cut`
      let losses: string[] = []
      for (let cut = 0; cut < controlCuts && losses.length === 0; cut++) {
        losses = await lossesUnsynced(kind, draw)
      }
      if (losses.length > 0) report.pass(`${what} (${losses[0]})`)
      else report.fail(what, ['nothing was lost, so the cut proves nothing'])
    }
  }
}

async function lossesUnsynced(kind: EngineKind, draw: Draw): Promise<string[]> {
  const volume = await Volume.create(volumeMegabytes)
  try {
    const trial = new EngineTrial(kind, join(volume.mountPoint, kind), draw)
    const cut = powerCut(volume)
    const problems = await trial.play({ cut, promise: 'durable', skipsSyncs: true })
    return problems.filter(problem => problem.includes('is lost'))
  } finally {
    await volume.remove()
  }
}

/**
 * Returns a function that cuts the power and then kills the process. If the process were killed first, the
 * kernel could still write unsynced data to the disk before the power cut.
 */
function powerCut(volume: Volume) {
  return async (kill: () => void) => {
    await volume.cutPower()
    kill()
    await volume.restorePower()
  }
}

async function playRounds(
  what: string,
  rounds: number,
  report: Report,
  trial: EngineTrial,
  play: () => Promise<string[]>,
): Promise<void> {
  for (let round = 1; round <= rounds; round++) {
    const problems = await play()
    if (problems.length > 0) return report.fail(`${what} ${round}/${rounds}`, problems)
  }
  report.pass(`${what}, ${rounds} times: all ${trial.proven} promised batches were there`)
}
