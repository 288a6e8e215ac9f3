/** The requests with which clients flood each service: small and large ones, reads and writes. */

import { Semaphore } from '../../src/base/semaphore.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { consolePaths } from '../support/clients/onlooker.ts'
import { PortClient } from '../support/clients/port-client.ts'
import { type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import type { BlobEnvironment } from '../workloads/environment.ts'

export interface Flooder {
  /** Sends the request with a number. Rejects if the service refuses it. */
  send(number: number): Promise<unknown>
  close(): unknown
}

type Stage = Omit<BlobEnvironment, 'fail'>

export const FLOODED_TOPIC = 'flooded'
const SMALL = Buffer.alloc(4_096, 'small ')
const LARGE = Buffer.alloc(256 << 10, 'large ')
const VOLUME_BYTES = 16 << 20
const CLOSED_BY_PEER = ['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE']
/** The console's port has room for 100 connections, and each request takes one. */
const consoleConnections = new Semaphore(80)

/** Each sixteenth request is large. */
const bytesOf = (number: number) => (number % 16 === 0 ? LARGE : SMALL)
const isWrite = (number: number) => number % 2 === 0

/** Opens one connection to a service. `name` is its own. */
export const floods: Record<string, (stage: Stage, node: ClusterNode, name: string) => Promise<Flooder>> = {
  'the schema registry': async (stage, node, name) =>
    overHttp(stage, node, node.registryPort!, number => {
      if (!isWrite(number)) return [number % 16 === 1 ? 'GET /schemas' : 'GET /subjects']
      const length = bytesOf(number).length >> 8
      const fields = Array.from({ length }, (_, at) => ({ name: `${name}_${number}_${at}`, type: 'int' }))
      const schema = JSON.stringify({ type: 'record', name: 'Flood', fields })
      return [`POST /subjects/${name}-${number}/versions`, { schema }]
    }),
  'the event bus': async (stage, node) =>
    overHttp(stage, node, node.busPort!, number => [
      `POST /events/v1/topics/${FLOODED_TOPIC}`,
      { text: String(bytesOf(number)) },
    ]),
  // This port has no HTTP/2, so each request that is under way has a connection. The port closes old ones to
  // make room, and `fetch` shares them with the test's own requests. So none may outlive the flood.
  async 'the console'(_, node) {
    const { send, close } = await openConsole(node)
    return { send: number => consoleConnections.run(() => send(number)), close }
  },
  async 'connections to the console'(_, node) {
    const { send, close } = await openConsole(node)
    // A full port evicts its oldest connections. Whether a response comes first is a race.
    const allowEviction = (error: Error & { cause?: { code?: string } }) => {
      if (!CLOSED_BY_PEER.includes(error.cause?.code ?? '')) throw error
    }
    return { send: number => send(number).catch(allowEviction), close }
  },
  'the key-value store': async (stage, node, name) =>
    overHttp(stage, node, node.storePort!, number => {
      const key = btoa(`${name}/${number % 1_000}`)
      if (isWrite(number)) return ['POST /v3/kv/put', { key, value: bytesOf(number).toString('base64') }]
      return ['POST /v3/kv/range', { key, range_end: btoa(`${name}0`), limit: number % 16 === 1 ? 20 : 1 }]
    }),
  S3: async (stage, node, name) =>
    overHttp(stage, node, node.blobPorts!.objects, number => {
      if (number === 0) return [`PUT /${name}`]
      if (isWrite(number)) return [`PUT /${name}/${number % 1_000}`, bytesOf(number)]
      return [number % 16 === 1 ? `GET /${name}?list-type=2` : `GET /${name}/${number % 4 === 1 ? 2 : 16}`]
    }),
  async NBD(stage, { id }, name) {
    await stage.create('volumes', name, { size: VOLUME_BYTES }, id)
    const client = await NbdClient.open(...stage.route('volumes', 1, id), `${name}/flood`)
    const send = (number: number) => {
      const offset = (number * 4_608) % (VOLUME_BYTES - LARGE.length)
      return isWrite(number)
        ? client.write(offset, bytesOf(number))
        : client.read(offset, bytesOf(number - 1).length)
    }
    return { send, close: () => client.destroy() }
  },
  async NFS(stage, { id }, name) {
    await stage.create('files', name, {}, id)
    const client = await NfsClient.connect(...stage.route('files', 1, id))
    const root = await client.mount(`/${name}`)
    const handle = await client.create(root, 'file')
    const send = (number: number) => {
      const offset = (number % 1_000) * 5_000
      if (number % 8 === 2) return client.create(root, `${number}`)
      if (isWrite(number)) return client.write(handle, offset, bytesOf(number))
      if (number % 16 === 3) return client.list(root)
      return client.call('READ', { handle, offset, count: bytesOf(number - 1).length })
    }
    return { send, close: () => client.close() }
  },
}

async function openConsole({ httpPort }: ClusterNode): Promise<Flooder> {
  const paths = consolePaths(FLOODED_TOPIC)
  const closing = new AbortController()
  const send = async (number: number) => {
    const url = `http://${host}:${httpPort}${paths[number % paths.length]}`
    const response = await fetch(url, { signal: closing.signal })
    const body = await response.text()
    if (!response.ok) throw new Error(`${response.status} ${body}`)
  }
  // The first request for a page loads its code and opens its service, which would take most of the flood.
  for (const number of paths.keys()) await send(number).catch(() => {})
  return { send, close: () => closing.abort() }
}

function overHttp(
  stage: Stage,
  { id }: ClusterNode,
  port: number,
  requestOf: (number: number) => [line: string, body?: object],
): Flooder {
  const client = new PortClient(stage.route('objects', 1, id)[0], { host, port })
  const send = async (number: number) => {
    const [line, input] = requestOf(number)
    const body = Buffer.isBuffer(input) ? input : (JSON.stringify(input) ?? '')
    const headers = {
      ':authority': `${host}:${port}`,
      'content-type': 'application/json',
      'content-length': `${body.length}`,
    }
    const response = await client.fetch(line, body, headers)
    if (response.status >= 300) throw new Error(`${response.status} ${response.body}`)
  }
  return { send, close: () => client.close() }
}
