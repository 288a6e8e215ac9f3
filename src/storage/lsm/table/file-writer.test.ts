import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../../base/memory/memory-disk.ts'
import { FileWriter } from './file-writer.ts'

test.each([2, 8])(
  "a file of %i MiB has a sync for each beside Kafka's clients, and otherwise one",
  async mib => {
    const clock = new ManualClock()
    const countSyncs = async () => {
      const file = await new MemoryDisk({ folders: ['/engine'] }).open('/engine/table', { mode: 'exclusive' })
      const sync = vi.spyOn(file, 'sync')
      const writer = new FileWriter(file, clock)
      while (writer.end < mib << 20) await writer.drain(Buffer.alloc(256 << 10))
      await writer.finish()
      return sync.mock.calls.length
    }
    expect(await countSyncs()).toBe(1)
    clock.scheduler.clients.record(clock.mono(), clock.mono())
    expect(await countSyncs()).toBe(mib)
  },
)
