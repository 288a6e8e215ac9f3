/** Brokers with the S3 port in virtual time, and a client that sends raw requests without a signature. */
import '../../src/services/objects/objects.ts' // virtual time would pass while it loads
import { ConsoleScene, type SceneOptions } from './console-scene.ts'
import { PortClient, type SentHeaders } from './port-client.ts'

export const S3_PORT = 9000

export interface S3Options {
  readonly headers?: SentHeaders
  readonly body?: string | Buffer
  /** The broker that gets the request. Default: 1. */
  readonly nodeId?: number
  /** The client's address. Default: 127.0.0.1, to which a port without access keys is open. */
  readonly from?: string
}

export type SendS3 = (request: string, options?: S3Options) => ReturnType<typeof sendS3>

/**
 * @example
 * test('…', () => playS3(async s3 => expect((await s3('PUT /photos')).status).toBe(200)))
 */
export function playS3(
  story: (s3: SendS3, scene: ConsoleScene) => Promise<void>,
  options: SceneOptions = {},
): Promise<void> {
  const { settings: given = {} } = options
  const settings = (nodeId: number) => ({
    'loggerhead.s3.listeners': `http://broker-${nodeId}:${S3_PORT}`,
    ...(typeof given === 'function' ? given(nodeId) : given),
  })
  const ports = new Map<string, PortClient>()
  const play = (scene: ConsoleScene) =>
    story((line, sent = {}) => {
      const { nodeId = 1, from = '127.0.0.1' } = sent
      const [name, address] = [`${from} ${nodeId}`, { host: `broker-${nodeId}`, port: S3_PORT }]
      if (!ports.has(name))
        ports.set(name, new PortClient(scene.cluster.simulation.network.host(from), address))
      return sendS3(ports.get(name)!, line, sent)
    }, scene)
  return ConsoleScene.play(play, { ...options, settings })
}

/** Returns the whole response, whatever its status. `code` is that of an error. */
async function sendS3(port: PortClient, line: string, options: S3Options) {
  const { body = '', nodeId = 1 } = options
  const own = { ':authority': `broker-${nodeId}:${S3_PORT}`, 'content-length': `${Buffer.byteLength(body)}` }
  const response = await port.fetch(line, body, { ...own, ...options.headers })
  const text = String(response.body)
  /** Returns the content of all elements with a name, as it is in the XML. */
  const all = (name: string) =>
    Array.from(text.matchAll(RegExp(`<${name}>(.*?)</${name}>`, 'gs')), m => m[1]!)
  return { ...response, text, all, code: response.status >= 300 ? all('Code')[0] : undefined }
}
