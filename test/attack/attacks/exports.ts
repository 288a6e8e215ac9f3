/** Attacks on the ports of NBD and NFS. Meanwhile, a polite client uses a volume and a file system. */

import { NodeNetwork } from '../../../src/base/node/node-network.ts'
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import {
  dial,
  type ExportPorts,
  fuzzNbd,
  fuzzNfs,
  heldMemory,
  nbdRequest,
  politeClients,
  VOLUME_BYTES,
} from '../../support/clients/export-fuzz.ts'
import { be, NbdCommand, NbdOption } from '../../support/clients/nbd-client.ts'
import { encodeCall, marked } from '../../support/clients/nfs-client.ts'
import { sleep } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import { PASSWORD, USER } from '../login-listeners.ts'
import type { Target } from '../target.ts'

const LARGEST = 32 << 20
/** The handshake of NBD for the volume `fuzz`. */
const OPEN = Buffer.concat([
  be(4, 3),
  Buffer.from('IHAVEOPT'),
  be(4, NbdOption.EXPORT_NAME),
  be(4, 4),
  Buffer.from('fuzz'),
])
const UNKNOWN_OPTION = Buffer.concat([Buffer.from('IHAVEOPT'), be(4, 99), be(4, 0)])
const NULL_CALL = marked(encodeCall('NULL', {}))
const repeated = (bytes: Buffer, times: number) => Buffer.alloc(bytes.length * times, bytes)

/** Returns an attack that must leave the polite clients served, and no memory held. */
function beside(attack: (ports: ExportPorts, target: Target) => Promise<void>): Attack['play'] {
  return async target => {
    const at = (port: number) => ({ host: '127.0.0.1', port })
    const { nbd, nfs } = target.exportPorts
    const ports = { network: new NodeNetwork(), nbd: at(nbd), nfs: at(nfs), settle: () => sleep(20) }
    const polite = await politeClients(ports)
    let isOver = false
    const check = async () => {
      for (; !isOver; await sleep(20)) await polite.check(target.random.bytes(4_096))
    }
    await Promise.all([check(), attack(ports, target).finally(() => (isOver = true))])
    await polite.close()
    for (let tries = 0; ; tries++) {
      const held = heldMemory(await (await fetch(`http://127.0.0.1:${target.httpPort}/metrics`)).text())
      if (held.length === 0 || tries === 50) return held
      await sleep(100)
    }
  }
}

/** Opens connections to both ports. Each one sends the same bytes, and reads nothing for a second. */
function crowd(count: number, bytes: Record<'nbd' | 'nfs', Buffer[]>): Attack['play'] {
  return beside(async ports => {
    const open: Awaited<ReturnType<typeof dial>>[] = []
    for (let left = count; left > 0; left--) {
      for (const kind of ['nbd', 'nfs'] as const) {
        open.push(await dial(ports, ports[kind]))
        open.at(-1)!.connection.pause()
        open.at(-1)!.connection.send(bytes[kind])
      }
    }
    await sleep(1_000)
    for (const { connection } of open) connection.destroy()
  })
}

function fuzz(rounds: number): Attack['play'] {
  return beside((ports, { random }) =>
    forEachConcurrently(4, Array.from({ length: rounds }), async () => {
      await Promise.all([fuzzNbd(ports, random), fuzzNfs(ports, random)])
    }),
  )
}

/** Creates the volumes and file systems, and lets the broker compile their code. */
export async function warmUpExports(target: Target): Promise<void> {
  const rules = [{ range: '127.0.0.1/32', trustsRoot: true }]
  const headers = {
    'content-type': 'application/json',
    authorization: `Basic ${btoa(`${USER}:${PASSWORD}`)}`,
  }
  for (const path of ['volumes/fuzz', 'volumes/polite', 'files/fuzz', 'files/polite']) {
    const body = JSON.stringify(
      path.startsWith('volumes') ? { size: VOLUME_BYTES, rules: [{ range: '127.0.0.1' }] } : { rules },
    )
    const init = { method: 'PUT', headers, body }
    const response = await fetch(`http://127.0.0.1:${target.httpPort}/${path}`, init)
    if (!response.ok) throw new Error(`PUT /${path}: ${await response.text()}`)
  }
  await fuzz(20)(target)
}

export const exportAttacks: Attack[] = [
  { name: 'NBD and NFS: damaged conversations', play: fuzz(100) },
  { name: 'NBD and NFS: 2,000 idle connections', play: crowd(1_000, { nbd: [OPEN], nfs: [NULL_CALL] }) },
  {
    name: 'NBD and NFS: clients that announce the largest request, and send nothing',
    play: crowd(250, {
      nbd: [OPEN, nbdRequest(NbdCommand.WRITE, 0, LARGEST)],
      nfs: [be(4, 2 ** 31 + (256 << 10))],
    }),
  },
  {
    name: 'NBD: clients that never read',
    play: crowd(10, { nbd: [OPEN, repeated(nbdRequest(NbdCommand.READ, 0, LARGEST), 1_000)], nfs: [] }),
  },
  {
    name: 'NBD and NFS: options and empty fragments without an end',
    play: crowd(20, { nbd: [be(4, 3), repeated(UNKNOWN_OPTION, 100_000)], nfs: [Buffer.alloc(1 << 20)] }),
  },
  { name: 'NFS: clients that never read', play: crowd(10, { nbd: [], nfs: [repeated(NULL_CALL, 200_000)] }) },
]
