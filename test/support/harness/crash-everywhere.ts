import type { MemoryDisk } from '../../../src/base/memory/memory-disk.ts'
import { CASE_STEP } from './effort.ts'

/**
 * Cuts the power before the first change of the disk in the first run of `work`, before the second change in
 * the second run, and so on. Calls `check` after every run, and also after the last one, which is complete.
 * The effort `quick` leaves out most of the runs. Returns the number of the change at which it has stopped.
 */
export async function crashEverywhere(
  make: () => MemoryDisk | Promise<MemoryDisk>,
  work: (disk: MemoryDisk) => Promise<unknown>,
  check: (disk: MemoryDisk) => Promise<void>,
): Promise<number> {
  for (let cut = 1; ; cut += CASE_STEP) {
    const disk = await make()
    const last = disk.changes + cut
    disk.beforeChange = ({ number }) => {
      if (number >= last) disk.powerOff()
    }
    await work(disk).catch(error => {
      if (disk.changes < last) throw error
    })
    const isDone = disk.changes < last
    await check(disk.crash())
    if (isDone) return cut
  }
}
