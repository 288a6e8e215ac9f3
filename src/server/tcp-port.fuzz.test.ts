/**
 * Tests that no bytes on the ports of NBD and NFS harm more than their own connection.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import {
  dial,
  type ExportPorts,
  fuzzNbd,
  fuzzNfs,
  heldMemory,
  politeClients,
} from '../../test/support/clients/export-fuzz.ts'
import { marked } from '../../test/support/clients/nfs-client.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import {
  createFileSystem,
  createVolume,
  NBD_PORT,
  NFS_PORT,
  playExports,
} from '../../test/support/fixtures/export-fixture.ts'
import { casesByEffort } from '../../test/support/harness/effort.ts'
import { seed } from '../../test/support/harness/seeds.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'

const ROUNDS = casesByEffort({ quick: 10, ci: 100, long: 3_000 })
const FAIR_EVENTS = ['client-dropped', 'mount-refused', 'volume-refused', 'volume-fenced']

/** Plays an attack from one machine. `check` shows that another machine is served. */
function play(attack: (ports: ExportPorts, check: () => Promise<void>) => Promise<void>) {
  const lines: Record<string, unknown>[] = []
  const note = (fields: LogFields, text: string) => void lines.push({ ...fields, text })
  const limited = (_: string, fields: LogFields, text: string) => note(fields, text)
  const logger = { ...silentLogger, warn: note, error: note, limited }
  const settings = { 'max.connection.creation.rate': 10_000 }
  return playExports(
    async ({ cluster }) => {
      for (const name of ['fuzz', 'polite']) {
        await createVolume(cluster, name)
        await createFileSystem(cluster, name)
      }
      const portsOf = (machine: string) => ({
        network: cluster.simulation.network.host(machine),
        nbd: { host: 'broker-1', port: NBD_PORT },
        nfs: { host: 'broker-1', port: NFS_PORT },
        settle: () => cluster.pause(100),
      })
      const polite = await politeClients(portsOf('10.0.0.7'))
      let checks = 0
      lines.length = 0
      await attack(portsOf('10.0.0.6'), () => polite.check(Buffer.alloc(70_000, ++checks)))
      await polite.close()
      await cluster.pause(1_000)
      expect(lines.filter(({ event }) => !FAIR_EVENTS.includes(String(event))).slice(0, 5)).toEqual([])
      expect(heldMemory(await cluster.brokers.get(1)!.metrics())).toEqual([])
      expect(
        [...cluster.simulation.network.host('broker-1').connections].filter(
          ({ remote }) => remote.host === '10.0.0.6',
        ),
      ).toEqual([])
    },
    { logger, settings },
  )
}

test(`damaged conversations close at most their own connection (seed ${seed})`, { timeout: 600_000 }, () =>
  play(async (ports, check) => {
    const random = new SeededRandom(seed)
    for (let round = 0; round < ROUNDS; round++) {
      await Promise.all([fuzzNbd(ports, random), fuzzNfs(ports, random), round % 5 === 0 && check()])
      await Promise.all([fuzzNbd(ports, random), fuzzNbd(ports, random)])
    }
  }),
)

test('the request of a web page closes its connection', () =>
  play(async ports => {
    for (const address of [ports.nbd, ports.nfs]) {
      const { connection, closed } = await dial(ports, address)
      connection.send([Buffer.from('POST / HTTP/1.1\r\nHost: localhost\r\n\r\n')])
      expect(await Promise.race([closed.then(() => 'closed'), ports.settle()])).toBe('closed')
    }
  }))

test('clients of NFS that stop between two fragments lose the memory that others need', () =>
  play(async ports => {
    const stalled = await Promise.all(Array.from({ length: 100 }, () => dial(ports, ports.nfs)))
    for (const { connection } of stalled) connection.send([marked(Buffer.alloc(8), false)])
    const first = Promise.any(stalled.map(({ closed }) => closed)).then(() => true)
    let isClosed = false
    for (let waits = 0; waits < 150 && !isClosed; waits++)
      isClosed = !!(await Promise.race([first, ports.settle()]))
    expect(isClosed).toBe(true)
    for (const { connection } of stalled) connection.destroy()
  }))
