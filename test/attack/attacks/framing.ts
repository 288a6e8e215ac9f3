/** Attacks with streams that are not Kafka frames, and with requests that only brokers may send. */

import { connect } from 'node:net'
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { apis } from '../../../src/protocol/catalogue.ts'
import { ErrorCode } from '../../../src/protocol/errors.ts'
import { ApiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { OWN_API_KEYS } from '../../../src/protocol/schema.ts'
import { PlausibleValues, WholeValues } from '../../support/fixtures/plausible-values.ts'
import { formOf, framed, number } from '../../support/fixtures/wire-form.ts'
import { sleep, until } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import type { Probe, Target } from '../target.ts'

const TLS_HELLO = Buffer.from('16030100f8010000f40303000102030405060708090a0b0c0d0e0f', 'hex')

const streams: [name: string, bytes: Buffer][] = [
  ['size -1', Buffer.from('ffffffff', 'hex')],
  ['size -2^31', Buffer.from('80000000', 'hex')],
  ...Array.from({ length: 8 }, (_, size): [string, Buffer] => [
    `size ${size}`,
    Buffer.concat([number(4, size), Buffer.alloc(8)]),
  ]),
  ['size 2^31-1', Buffer.concat([Buffer.from('7fffffff', 'hex'), Buffer.alloc(100)])],
  ['size above the limit', number(4, (100 << 20) + 1)],
  ['a TLS hello', TLS_HELLO],
  ['a TLS alert', Buffer.from('15030100020246', 'hex')],
  ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')],
  ['HTTP/2', Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')],
  ['SSH', Buffer.from('SSH-2.0-OpenSSH_9.2\r\n')],
]

async function mustClose(target: Target, what: readonly [name: string, bytes: Buffer][]): Promise<string[]> {
  const problems: string[] = []
  await forEachConcurrently(8, what, async ([name, bytes]) => {
    const answer = await target.answerTo(bytes).catch((error: Error) => error.message)
    if (answer !== 'closed') problems.push(`${name}: ${answer.toString('hex').slice(0, 100)}`)
  })
  return problems
}

/**
 * Opens 200 connections. Each announces a request of the largest allowed size, but sends only the first 2,000
 * bytes.
 */
async function announce(target: Target): Promise<string[]> {
  const start = Buffer.concat([number(4, 100 << 20), Buffer.alloc(2_000)])
  const probes = await Promise.all(Array.from({ length: 200 }, () => target.probe()))
  for (const probe of probes) probe.send(start)
  await probes[0]!.change(1_000)
  const closed = probes.filter(probe => probe.isClosed).length
  for (const probe of probes) probe.close()
  return closed > 0 ? [`${closed} of them were closed too early`] : []
}

/** 500 clients stop after a third of a huge request. Another one of the same address sends large requests. */
async function stall(target: Target): Promise<string[]> {
  const start = Buffer.concat([number(4, 90e6), Buffer.alloc(30e6)])
  const probes = await Promise.all(Array.from({ length: 500 }, () => target.probe()))
  for (const probe of probes) probe.send(start)
  await sleep(1_000)
  const request = formOf(ApiVersions, 0, new PlausibleValues(target.random)).bytes
  const problems: string[] = []
  try {
    for (const bytes of [50e3, 1e6, 8e6])
      if ((await target.answerTo(framed(Buffer.concat([request], bytes)))) === 'closed')
        problems.push(`a request of ${bytes} bytes was refused`)
    await until('the stalled clients to be closed', () => probes.every(probe => probe.isClosed), 60_000)
  } finally {
    for (const probe of probes) probe.socket.destroy()
  }
  return problems
}

/**
 * Sends bytes that are not HTTP to the HTTP port. The broker must close the connection, with or without an
 * HTTP error.
 */
async function kafkaOnHttp({ httpPort, random }: Target): Promise<string[]> {
  const request = framed(formOf(ApiVersions, 0, new PlausibleValues(random)).bytes)
  const problems: string[] = []
  for (const [name, bytes] of [
    ['Kafka', request],
    ['TLS', TLS_HELLO],
    ['zeros', Buffer.alloc(64)],
  ] as const) {
    const said = await new Promise<string>(resolve => {
      const socket = connect({ host: '127.0.0.1', port: httpPort }, () => socket.write(bytes))
      let text = ''
      socket.setTimeout(5_000, () => {
        socket.destroy()
        resolve('silence')
      })
      socket.on('data', chunk => {
        text += chunk
      })
      socket.on('error', () => {})
      socket.on('close', () => resolve(text))
    })
    if (!/^(HTTP\/1\.1 400 |$)/.test(said)) problems.push(`${name} on the HTTP port: ${said.slice(0, 60)}`)
  }
  return problems
}

function unknownRequests({ random }: Target): [string, Buffer][] {
  const served = new Map(handlers.map(one => [one.api.key, one]))
  const requests: [string, Buffer][] = []
  for (const key of [
    -1,
    -32_768,
    32_767,
    99,
    100,
    101,
    255,
    256,
    ...Array.from({ length: 99 }, (_, i) => i),
    ...Array.from({ length: 16 }, (_, i) => OWN_API_KEYS + i),
  ]) {
    const handler = served.get(key)
    const versions = handler ? [-1, handler.versions[1] + 1, 32_767] : [0, 1]
    for (const version of versions) {
      if (key === ApiVersions.key) continue
      const head = Buffer.concat([number(2, key), number(2, version), number(4, 9), number(2, -1)])
      requests.push([`api ${key} version ${version}`, framed(Buffer.concat([head, Buffer.alloc(20)]))])
    }
  }
  // Valid requests of APIs that only brokers and controllers use.
  for (const api of apis) {
    if (served.has(api.key)) continue
    const [, version] = api.versions
    requests.push([`forged ${api.name}`, framed(formOf(api, version, new WholeValues(random)).bytes)])
  }
  return requests
}

async function unknownApiVersions(target: Target): Promise<string[]> {
  const problems: string[] = []
  for (const version of [ApiVersions.versions[1] + 1, 127, 32_767, -1]) {
    const head = Buffer.concat([number(2, ApiVersions.key), number(2, version), number(4, 77), number(2, -1)])
    const answer = await target.answerTo(framed(Buffer.concat([head, Buffer.from([0, 0])])))
    const isRight =
      answer !== 'closed' &&
      answer.readInt32BE(0) === 77 &&
      answer.readInt16BE(4) === ErrorCode.UNSUPPORTED_VERSION
    if (!isRight) problems.push(`ApiVersions ${version}: ${answer.toString('hex').slice(0, 40)}`)
  }
  return problems
}

/**
 * Sends Fetch requests that contain the id of a replica. The broker must refuse them. Otherwise a client
 * could pretend to be a replica, and read beyond the high watermark or disturb replication (CVE-2018-1288).
 */
async function fetchAsReplica(target: Target): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  const topics = [
    { topic: 'prey-0', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] },
  ]
  for (let version = 4; version <= 18; version++) {
    const claim = version >= 15 ? { replicaState: { replicaId: 2, replicaEpoch: 1 } } : { replicaId: 2 }
    const asked = version >= 13 ? [] : topics
    const body = { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, topics: asked, ...claim }
    const answer = await client.request(Fetch, version, body)
    const code =
      version >= 7 ? answer.errorCode : (answer.responses[0]?.partitions[0]?.errorCode ?? answer.errorCode)
    if (code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) problems.push(`Fetch ${version}: ${code}`)
  }
  await client.close()
  return problems
}

export const framing: readonly Attack[] = [
  { name: 'streams that are not frames are closed at once', play: target => mustClose(target, streams) },
  { name: 'no memory is reserved for an announced size', play: announce },
  { name: 'clients that stall in huge requests hold up nobody', play: stall },
  { name: 'Kafka and TLS on the HTTP port', play: kafkaOnHttp },
  {
    name: 'unknown APIs and versions, and those between brokers, are closed',
    play: target => mustClose(target, unknownRequests(target)),
  },
  { name: 'an unknown version of ApiVersions returns the known ones', play: unknownApiVersions },
  { name: 'a client with a replica id is refused', play: fetchAsReplica },
]

/**
 * Opens a thousand connections, and sends one byte of a request per second on each. The returned function
 * waits until the broker has closed all connections, and returns the problems.
 */
export async function dripFrames(target: Target): Promise<() => Promise<string[]>> {
  const bytes = framed(formOf(ApiVersions, 0, new PlausibleValues(target.random)).bytes)
  const probes: Probe[] = []
  for (let i = 0; i < 20; i++) {
    probes.push(...(await Promise.all(Array.from({ length: 50 }, () => target.probe()))))
  }
  let sent = 0
  const began = performance.now()
  const drip = () => {
    // The last byte is never sent, so that no request is complete.
    if (sent < bytes.length - 1) sent++
    else return
    for (const probe of probes) if (!probe.isClosed) probe.send(bytes.subarray(sent - 1, sent))
  }
  drip()
  const timer = setInterval(drip, 1_000)
  const open = () => probes.filter(probe => !probe.isClosed).length
  const closedEarly = async () => (open() < probes.length ? ['some were closed within a second'] : [])
  const problems = await closedEarly()
  return async () => {
    // The broker closes a connection if a request takes longer than 30 seconds. It checks this at intervals,
    // so the connection may stay open a little longer.
    while (open() > 0 && performance.now() - began < 60_000) await sleep(250)
    clearInterval(timer)
    const left = open()
    for (const probe of probes) probe.close()
    return left > 0 ? [...problems, `${left} of ${probes.length} are still open after a minute`] : problems
  }
}
