import { expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/command-line.ts'
import { startLiveBroker } from '../../../../test/support/live-broker.ts'
import { silentLogger } from '../../../base/logger.ts'
import { MemoryDisk } from '../../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import { startBroker } from '../../../broker/broker.ts'
import { NEWEST_LEVEL } from '../../../cluster/metadata/feature-level.ts'
import { configOf } from '../../../embedded/broker-options.ts'

/** Starts a broker whose data folder is that of an older build. */
async function startOld() {
  const disk = new MemoryDisk()
  const options = { host: '127.0.0.1', dataDir: '/data' }
  const old = { levels: { oldest: 1, newest: 1 }, config: configOf(options) }
  const before = await startBroker({ ...nodeWorld(), ...old, disk, logger: silentLogger })
  await before.close()
  const { broker } = await startLiveBroker(options, disk)
  return (args: string, input = '') =>
    runCommand([...`cluster upgrade -b 127.0.0.1:${broker.port}`.split(' '), ...args.split(' ')], { input })
}

test('cluster upgrade says what a level brings, and raises it only when the user agrees', async () => {
  const upgrade = await startOld()
  const shown = await upgrade('--dry')
  expect(shown.lines.join('\n')).toMatch(/has feature level 1\b.*2 {2}partitions can move.*no way back/s)
  for (const answer of ['', '\n', 'no\n']) expect((await upgrade('--json', answer)).code).toBe(1)
  expect((await upgrade('--dry --json')).lines).toEqual([`{"level":1,"newest":${NEWEST_LEVEL}}`])

  const { code, lines, notes } = await upgrade('--json', 'y\n')
  expect(notes.join('\n')).toContain('no way back')
  expect({ code, lines }).toEqual({ code: 0, lines: [`{"level":${NEWEST_LEVEL},"newest":${NEWEST_LEVEL}}`] })
  expect((await upgrade('--yes')).lines).toEqual([expect.stringContaining('the newest')])
})
