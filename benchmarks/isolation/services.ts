/** The load of each service, once for Loggerhead and once for a separate server that does the same work. */
import { runOrThrow } from '../../test/support/harness/process.ts'
import type { Options } from '../blobs/bench.ts'
import { type Ours, prepareOurs, type Server } from '../blobs/servers.ts'
import { Stage, searchWithKcat, WHOLE_SCAN } from '../console/stage.ts'
import { PATIENCE, randomFile, requireFile } from '../exports/clients.ts'
import * as nfs from '../exports/file-servers.ts'
import * as nbd from '../exports/volume-servers.ts'
import { generateKvLoad, type KvServers, startEtcd } from '../kv/servers.ts'
import { serve as serveObjects } from '../s3/bench.ts'
import * as s3 from '../s3/servers.ts'
import { type Load, relayed, repeated } from './loads.ts'

export interface Comparison {
  readonly what: string
  readonly peer: string
  readonly unit: string
  /** The brokers that serve the producer and `shared`. */
  readonly ours: Ours
  readonly shared: Load
  readonly separate: Load
  /** Lengthens the warm-up and the runs, if the usual ones would miss work that recurs. */
  readonly timeFactor?: number
}

/** Starts both sides. Disposing of `running` removes them. */
export type Service = (options: Options, nodes: number, running: AsyncDisposableStack) => Promise<Comparison>

const UPLOAD_MEGABYTES = 64
const SEARCH_MEGABYTES = 200

let uploads = 0

function uploadService<S extends Server>(
  what: string,
  servers: {
    loggerhead(options: Options, nodes: number): Promise<NoInfer<S> & Ours>
    peer(options: Options, nodes: number): Promise<S>
    serve(server: S): unknown
  },
  upload: (server: S, port: number, source: { file: string; megabytes: number }) => Promise<unknown>,
): Service {
  return async (options, nodes, running) => {
    const megabytes = Math.ceil(UPLOAD_MEGABYTES * options.scale)
    const source = { file: await randomFile(options, megabytes), megabytes }
    const loadOf = async (server: S) => {
      await servers.serve(running.adopt(server, server.remove))
      return relayed(server.ports[0]!, port => upload(server, port, source))
    }
    const ours = await servers.loggerhead(options, nodes)
    const shared = await loadOf(ours)
    const peer = await servers.peer(options, 1)
    return { what, peer: peer.name, unit: 'MB/s', ours, shared, separate: await loadOf(peer) }
  }
}

const objects = uploadService<s3.Server>(
  'an S3 upload',
  { loggerhead: s3.loggerhead, peer: s3.peers.minio, serve: serveObjects },
  (server, port, { megabytes }) => {
    const shape = { bytes: megabytes * 1e6, folder: `upload-${++uploads}`, requests: 1 }
    return s3.generate(server, 'put', { ...shape, endpoints: s3.endpointsOf([port]) })
  },
)

const volumes = uploadService<nbd.VolumeServer>(
  'nbdcopy',
  { loggerhead: nbd.loggerhead, peer: nbd.peers.nbdkit, serve: nbd.serve },
  async (server, port, { file, megabytes }) =>
    nbd.copyIn(file, (await nbd.newVolume({ ...server, ports: [port] }, megabytes)).url),
)

const files = uploadService<nfs.FileServer>(
  'nfs-cp',
  {
    loggerhead: nfs.loggerhead,
    peer: nfs.peers.ganesha,
    serve: server => requireFile('/usr/bin/nfs-cp', 'libnfs-utils').then(server.launch),
  },
  (server, port, { file }) => {
    const url = server.url(`/upload-${++uploads}`).replace(/nfsport=\d+/, `nfsport=${port}`)
    return runOrThrow('nfs-cp', [file, url], PATIENCE)
  },
)

const search: Service = async (options, nodes, running) => {
  const megabytes = Math.ceil(SEARCH_MEGABYTES * options.scale)
  const ours = await prepareOurs(options, nodes, false, () => ({}))
  const stage = running.use(new Stage(ours.broker, `http://127.0.0.1:${ours.meters[0]!.metrics}`))
  await running.adopt(ours, ours.remove).broker.start()
  const other = running.use(await Stage.start(options.folder))
  for (const side of [stage, other]) await side.fill(WHOLE_SCAN.topic, 10, megabytes * 1e6)
  return {
    what: 'a console search',
    peer: 'kcat and grep',
    unit: 'MB/s',
    ours,
    shared: repeated(megabytes, () => stage.search(WHOLE_SCAN, 1)),
    separate: repeated(megabytes, () => searchWithKcat(other.broker)),
  }
}

const kv: Service = async (options, nodes, running) => {
  const settingsFor = (port: number) => ({ 'loggerhead.kv.listeners': `http://127.0.0.1:${port}` })
  const ours = await prepareOurs(options, nodes, false, settingsFor)
  await running.adopt(ours, ours.remove).broker.start()
  const etcd = running.adopt(await startEtcd(options.folder, nodes), servers => servers.remove())
  const puts =
    (generate: KvServers['load']): Load =>
    async (seconds, rate = 0) =>
      // The generator adds a fifth, which it does not count.
      (await generate('put', { seconds: seconds / 1.2, rate })).requestsPerSecond
  const endpoints = s3.endpointsOf(ours.ports)
  return {
    what: 'puts of 100 clients',
    peer: etcd.name,
    unit: 'puts/s',
    // Each node merges its tables about every 20 s, and collects its whole heap about once a minute.
    timeFactor: 4,
    ours,
    shared: puts((mode, shape) => generateKvLoad(ours.name, mode, { ...shape, endpoints })),
    separate: puts((mode, shape) => etcd.load(mode, shape)),
  }
}

export const services = { s3: objects, volumes, files, search, kv }
