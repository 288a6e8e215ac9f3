/**
 * `npm run costs -- --capture`: runs the application of the benchmarks with each client and codec through a
 * proxy, and stores two of its requests for `captured-requests.ts`.
 */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { type Broker, prepareBroker } from '../../benchmarks/brokers.ts'
import { installPackage } from '../../benchmarks/install.ts'
import { Application } from '../../benchmarks/kafka/matrix/application.ts'
import { type Cell, clientCells } from '../../benchmarks/kafka/matrix/cells.ts'
import { Session } from '../../benchmarks/kafka/matrix/session.ts'
import { buildLoad } from '../../benchmarks/load.ts'
import { FrameAssembler } from '../../src/protocol/frame.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { freePort } from '../support/harness/process.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { CAPTURED_PARTITIONS, capturePath, decodeRequest } from './captured-requests.ts'

/** Timing decides how a client divides a burst into requests, so the largest of several is kept. */
const BURSTS = 10
const RECORDS_IN_BURST = 36

/** The requests of the current cell. */
const frames: Buffer[] = []

async function startProxy(port: number, brokerPort: number): Promise<void> {
  const server = createServer({ noDelay: true }, client => {
    const deliver = (frame: Buffer) => void frames.push(Buffer.from(frame))
    const assembler = new FrameAssembler({ frameBytesMin: 8, frameBytesMax: 1 << 20, deliver })
    client.on('data', (chunk: Buffer) => assembler.push(chunk))
    // A connection that breaks is the client's to report.
    pipeline(client, connect({ host: '127.0.0.1', port: brokerPort, noDelay: true }), client, () => {})
  })
  await once(server.listen(port, '127.0.0.1').unref(), 'listening')
}

function withSize(frame: Buffer): Buffer[] {
  const size = Buffer.alloc(4)
  size.writeInt32BE(frame.length)
  return [size, frame]
}

async function captureCell(application: Application, broker: Broker, cell: Cell): Promise<void> {
  frames.length = 0
  const session = await Session.open(application, broker, { ...cell, partitions: CAPTURED_PARTITIONS })
  for (let burst = 0; burst < BURSTS; burst++) await session.send(RECORDS_IN_BURST)
  const framesOf = (key: number) => frames.filter(frame => frame.readInt16BE(0) === key)
  const [produce] = framesOf(Produce.key).sort((a, b) => b.length - a.length)
  const fetch = framesOf(Fetch.key).find(
    frame =>
      decodeRequest(Fetch, frame).body.topics.flatMap(topic => topic.partitions).length ===
      CAPTURED_PARTITIONS,
  )
  await session.close()
  if (!produce || !fetch)
    throw new Error(`${cell.id} has not produced, or never fetched all partitions at once`)
  await writeFile(capturePath(cell.id), [produce, fetch].flatMap(withSize))
  console.log(`captured ${cell.id}: ${produce.length + fetch.length} bytes`)
}

export async function captureClients(): Promise<void> {
  const { folder, remove } = await temporaryFolder()
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const settings = {
    'advertised.listeners': `PLAINTEXT://${address}`,
    'group.initial.rebalance.delay.ms': '0',
    'log.segment.delete.delay.ms': '0',
  }
  const broker = await prepareBroker('captured', { kind: 'loggerhead', settings }, folder)
  try {
    await Promise.all([buildLoad(), installPackage(folder), startProxy(port, broker.nodes[0]!.place.port)])
    await broker.start()
    for (const [client, cells] of Map.groupBy(clientCells, cell => cell.load.client)) {
      await using application = await Application.start(client, folder)
      for (const cell of cells) await captureCell(application, { ...broker, address }, cell)
    }
  } finally {
    await broker.kill()
    await remove()
  }
}
