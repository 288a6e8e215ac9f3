/** Attacks on the port with TLS. During each of them, users who have logged in there are served. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectWithTls, type TLSSocket } from 'node:tls'
import { sleep } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import { ca } from '../login-listeners.ts'
import { Probe, type Target } from '../target.ts'
import { besideUsers, flood } from './logins.ts'

const HELLO = Buffer.from('16030100f8010000f40303000102030405060708090a0b0c0d0e0f', 'hex')

/** Begins handshakes, and closes the connections at any moment. */
async function abandoned({ listeners: { tlsPort: port }, random }: Target): Promise<string[]> {
  const silent = await Promise.all(Array.from({ length: 300 }, () => Probe.open(port)))
  for (const [nth, probe] of silent.entries()) probe.send(HELLO.subarray(0, nth % HELLO.length))
  await flood(8, async () => {
    const socket = connectWithTls({ host: '127.0.0.1', port, ca }).on('error', () => {})
    await sleep(random.below(6))
    socket.destroy()
  })
  const closed = silent.filter(({ isClosed }) => isClosed).length
  for (const probe of silent) probe.close()
  return closed > 0 ? [`${closed} clients had no time for their handshake`] : []
}

async function shakeHands(port: number): Promise<{ plain: Socket; secure: TLSSocket }> {
  const plain = connect({ host: '127.0.0.1', port }).on('error', () => {})
  const secure = connectWithTls({ socket: plain, ca, maxVersion: 'TLSv1.2' }).on('error', () => {})
  await once(secure, 'secureConnect')
  return { plain, secure }
}

/** Demands new handshakes on open connections, each of which would cost the broker a signature. */
async function renegotiated({ listeners: { tlsPort } }: Target): Promise<string[]> {
  let granted = 0
  await flood(4, async () => {
    const { secure } = await shakeHands(tlsPort)
    const isGranted = await new Promise<boolean>(resolve => {
      secure.once('close', () => resolve(false))
      secure.renegotiate({}, error => resolve(!error))
    })
    if (isGranted) granted++
    secure.destroy()
  })
  return granted > 0 ? [`${granted} handshakes were repeated`] : []
}

/** Sends bytes that are not encrypted, and encrypted ones that are no requests, after the handshake. */
async function garbage({ listeners: { tlsPort }, random }: Target): Promise<string[]> {
  const problems: string[] = []
  await flood(8, async nth => {
    const { plain, secure } = await shakeHands(tlsPort)
    const closed = new Promise<boolean>(resolve => secure.once('close', () => resolve(true)))
    secure.resume()
    if (nth % 2 === 0) plain.write(random.bytes(20_000))
    else secure.write(Buffer.concat([Buffer.from('7fffffff', 'hex'), random.bytes(20_000)]))
    const isClosed = await Promise.race([closed, sleep(5_000).then(() => false)])
    if (!isClosed) problems.push('a client that sends garbage stays connected')
    secure.destroy()
  })
  return problems
}

const attacks: readonly Attack[] = [
  { name: 'TLS: handshakes that are abandoned', play: abandoned },
  { name: 'TLS: handshakes that are repeated', play: renegotiated },
  { name: 'TLS: garbage after the handshake', play: garbage },
]

export const tls: readonly Attack[] = attacks.map(({ name, play }) => ({ name, play: besideUsers(play) }))
