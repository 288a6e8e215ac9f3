import { expect, test } from 'vitest'
import { NodeHostProcess } from './node-host-process.ts'

test('returns the resource usage of this process', () => {
  const usage = new NodeHostProcess().usage()
  expect(usage.nodeVersion).toBe(process.version)
  expect(Math.abs(Date.now() / 1_000 - process.uptime() - usage.startedAtSeconds)).toBeLessThan(5)
  expect(usage.residentBytes).toBeGreaterThan(10 << 20)
  expect(usage.heapUsedBytes).toBeLessThanOrEqual(usage.heapTotalBytes)
  expect(usage.userSeconds).toBeGreaterThan(0)
  expect(usage.loopActiveMs).toBeGreaterThan(0)
  expect(usage.loopDelay.maxSeconds).toBeGreaterThanOrEqual(0)
})

test.runIf(process.platform === 'linux')('returns the numbers of files and disks on Linux', () => {
  const usage = new NodeHostProcess().usage()
  expect(usage.openFiles).toBeGreaterThan(3)
  expect(usage.openFilesMax).toBeGreaterThan(usage.openFiles!)
  expect(usage.diskReadBytes).toBeGreaterThanOrEqual(0)
  expect(usage.diskWrittenBytes).toBeGreaterThanOrEqual(0)
})

test('returns the delay of the event loop since the previous reading', { tags: 'system' }, async () => {
  const host = new NodeHostProcess()
  const pause = () => new Promise(resolve => setTimeout(resolve, 50))
  host.usage()
  await pause()
  const blockedUntil = performance.now() + 1_000
  while (performance.now() < blockedUntil);
  await pause()
  const blocked = host.usage().loopDelay.maxSeconds
  expect(blocked).toBeGreaterThan(0.8)
  await pause()
  expect(host.usage().loopDelay.maxSeconds).toBeLessThan(blocked)
})
