/** Measures servers of S3's API with the load generator. Each server has a bucket before it gets a load. */
import * as blobs from '../blobs/bench.ts'
import { generate, loggerhead, type PeerName, peers, type Server, type Shape } from './servers.ts'

export type Row = (bench: Bench) => Promise<void>
export type Goal = blobs.Goal<PeerName>
export type Sides<T> = blobs.Sides<PeerName, T>
type Side = blobs.Side<PeerName>

/** Runs the load generator, and adds what the server has spent. */
export async function measure(server: Server, mode: string, shape: Shape) {
  const before = await blobs.usageOf(server)
  const report = await generate(server, mode, shape)
  const { cpuSeconds, residentBytes } = await blobs.usageOf(server)
  const cpuMs = ((cpuSeconds - before.cpuSeconds) * 1_000) / report.requests
  return { ...report, cpuMs, residentMB: residentBytes / 1e6 }
}

export class Bench extends blobs.Bench<Server, PeerName> {
  constructor(options: blobs.Options) {
    super(options, { loggerhead, peers, serve })
  }

  /** Warms up each server with a load, and then measures that load. */
  compare(servers: Sides<Server>, mode: string, shapeOf: (side: Side) => Shape) {
    return this.warmInTurn(servers, (server, seconds, side) =>
      measure(server, mode, { seconds, ...shapeOf(side) }),
    )
  }
}

/** Starts a server, waits until each node takes objects, and makes sure that it checks signatures. */
export async function serve(server: Server): Promise<void> {
  await server.launch()
  await generate(server, 'ready', { endpoints: `127.0.0.1:${server.ports[0]}`, folder: 'first' })
  // SeaweedFS takes one object, and then holds all others until it has run for 15 s.
  for (const port of server.ports)
    await generate(server, 'ready', { endpoints: `127.0.0.1:${port}`, folder: 'second' })
  const forged = await generate(server, 'put', { secret: 'wrong', requests: 1 }).catch(String)
  if (!/SignatureDoesNotMatch|AccessDenied/.test(`${forged}`))
    throw new Error(`${server.name} does not refuse a wrong signature`)
}
