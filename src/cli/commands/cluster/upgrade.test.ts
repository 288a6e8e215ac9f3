import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { NEXT_BUILD, NEXT_LEVEL } from '../../../../test/support/other-builds.ts'
import { silentLogger } from '../../../base/logger.ts'
import { MemoryDisk } from '../../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import { startBroker } from '../../../broker/broker.ts'
import { levelNotes, NEWEST_LEVEL } from '../../../cluster/metadata/feature-level.ts'
import { brokerConfigOf } from '../../../embedded/broker-options.ts'

/** Starts a broker of the next release on a data folder of this one. */
async function startOld() {
  const disk = new MemoryDisk()
  const config = brokerConfigOf({ host: '127.0.0.1', dataDir: '/data' })
  const options = { ...nodeWorld(), config, disk, logger: silentLogger }
  await (await startBroker(options)).close()
  const broker = await startBroker({ ...options, levels: NEXT_BUILD })
  onTestFinished(() => broker.close())
  const { port } = broker.listeners[0]!
  return (args: string, input = '') =>
    runCommand([...`cluster upgrade -b 127.0.0.1:${port}`.split(' '), ...args.split(' ')], {
      input,
      isTyped: input !== '',
    })
}

test('cluster upgrade says what a level brings, and raises it only when the user agrees', async () => {
  Object.assign(levelNotes, { [NEXT_LEVEL]: 'an invented feature' })
  onTestFinished(() => void Reflect.deleteProperty(levelNotes, NEXT_LEVEL))
  const upgrade = await startOld()
  const shown = await upgrade('--dry')
  expect(shown.lines.join('\n')).toMatch(
    new RegExp(
      `is at feature level ${NEWEST_LEVEL}.*${NEXT_LEVEL}  an invented feature.*This cannot be undone`,
      's',
    ),
  )
  for (const answer of ['', '\n', 'no\n']) expect((await upgrade('--json', answer)).code).toBe(1)
  expect((await upgrade('--dry --json')).lines).toEqual([`{"level":${NEWEST_LEVEL},"newest":${NEXT_LEVEL}}`])

  const { code, lines, notes } = await upgrade('--json', 'y\n')
  expect(notes.join('\n')).toContain('This cannot be undone')
  expect({ code, lines }).toEqual({ code: 0, lines: [`{"level":${NEXT_LEVEL},"newest":${NEXT_LEVEL}}`] })
  expect((await upgrade('--yes')).lines).toEqual([expect.stringContaining('the latest')])
})
