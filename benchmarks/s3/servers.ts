/**
 * Prepares the servers of S3's API that the benchmark compares, and runs the load generator against them. All
 * keep their data on the same disk. The peers run as programs, and none of their code is part of Loggerhead.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pythonWith } from '../../compat-tests/support/python-packages.ts'
import { goProgram } from '../../test/support/harness/go.ts'
import { freePort, run, until } from '../../test/support/harness/process.ts'
import { prepareSeaweed } from '../../test/support/harness/seaweed.ts'
import { type Server as AnyServer, type Place, peer, portsFor, prepareOurs } from '../blobs/servers.ts'
import { requireProgram } from '../tiered/bench.ts'

/** Garage takes only keys of this form. */
const KEY = { access: `GK${'0'.repeat(24)}`, secret: 'ab'.repeat(32) }

export interface Server extends AnyServer {
  readonly key: typeof KEY
}

/** The options of the load generator (go/load/main.go). */
export type Shape = Readonly<Record<string, string | number | boolean>>

/** The line of JSON that the load generator prints. */
export type Report = Record<
  'requests' | 'seconds' | 'requestsPerSecond' | 'p50Ms' | 'p99Ms' | 'longestMs' | 'endedAtUnixMs',
  number
>

export const buildGenerator = () => goProgram('load', join(import.meta.dirname, 'go'))
export const endpointsOf = (ports: readonly number[]) => ports.map(port => `127.0.0.1:${port}`).join(',')

/** Runs the load generator. Throws if a request has failed, or if the server hangs. */
export async function generate(server: Server, mode: string, shape: Shape): Promise<Report> {
  const options = { endpoints: endpointsOf(server.ports), ...server.key, seconds: 30, ...shape }
  const flags = Object.entries(options).map(([name, value]) => `-${name}=${value}`)
  const timeoutMs = (options.seconds + 45) * 1_000
  const { code, stdout, stderr } = await run(await buildGenerator(), [mode, ...flags], { timeoutMs })
  if (code !== 0) throw new Error(`${mode} on ${server.name}: ${stderr.trim().replaceAll('\n', '; ')}`)
  return JSON.parse(stdout) as Report
}

export async function loggerhead(place: Place, nodes: number, hasTurnMeter = false) {
  const settingsOf = (port: number) => ({
    'loggerhead.s3.listeners': `http://127.0.0.1:${port}`,
    'loggerhead.s3.access.key.id': KEY.access,
    'loggerhead.s3.secret.access.key': KEY.secret,
  })
  return { ...(await prepareOurs(place, nodes, hasTurnMeter, settingsOf)), key: KEY }
}

const minio = peer('MinIO', async () => {
  await requireProgram('minio', 'minio-server=2025.01.20.14.49.07')
  const port = await freePort()
  const env = [`MINIO_ROOT_USER=${KEY.access}`, `MINIO_ROOT_PASSWORD=${KEY.secret}`]
  const flags = ['--quiet', '--address', `127.0.0.1:${port}`, '--certs-dir', 'certificates']
  const offline = ['MINIO_BROWSER=off', 'MINIO_UPDATE=off']
  return { ports: [port], key: KEY, commands: [[...env, ...offline, 'minio', 'server', ...flags, 'data']] }
})

const seaweedfs = peer('SeaweedFS', async folder => {
  await requireProgram('weed', 'seaweedfs=4.18')
  const { args, port, credentials, sockets } = await prepareSeaweed(folder)
  const key = { access: credentials.accessKeyId, secret: credentials.secretAccessKey }
  return { ports: [port], commands: [['weed', ...args]], key, litter: sockets }
})

const moto = peer('moto', async () => {
  const python = await pythonWith(join(import.meta.dirname, 'requirements.txt'))
  const port = await freePort()
  return { ports: [port], key: KEY, commands: [[...python, '-m', 'moto.server', '--port', `${port}`]] }
})

const garage = peer('Garage', async (folder, nodes) => {
  await requireProgram('garage', 'garage=2.2.0')
  const [ports, links] = [await portsFor(nodes), await portsFor(nodes)]
  for (const [at, port] of ports.entries()) {
    const lines = [
      ...['metadata', 'data'].map(kind => `${kind}_dir = "${folder}/${kind}-${at}"\n${kind}_fsync = true`),
      ...['bind', 'public'].map(kind => `rpc_${kind}_addr = "127.0.0.1:${links[at]}"`),
      `rpc_secret = "${KEY.secret}"\nreplication_factor = ${nodes}\ncompression_level = "none"`,
      `[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:${port}"`,
    ]
    await writeFile(join(folder, `${at}.toml`), lines.join('\n'))
  }
  /** Repeats a command until the node is far enough for it. */
  const tell = (at: number, words: string) =>
    until(`garage ${words}`, async () => {
      const { code, stdout } = await run('garage', ['-c', `${at}.toml`, ...words.split(' ')], { cwd: folder })
      return code === 0 && stdout.trim()
    })
  const configure = async () => {
    for (const at of ports.keys()) {
      const address = await tell(at, 'node id -q')
      if (at > 0) await tell(0, `node connect ${address}`)
      await tell(0, `layout assign -z zone-${at} -c 100G ${address.split('@')[0]}`)
    }
    await tell(0, 'layout apply --version 1')
    await tell(0, `key import --yes ${KEY.access} ${KEY.secret}`)
    await tell(0, `key allow --create-bucket ${KEY.access}`)
  }
  const commands = ports.map((_, at) => ['RUST_LOG=warn', 'garage', '-c', `${at}.toml`, 'server'])
  return { ports, key: KEY, commands, configure }
})

export const peers = { minio, seaweedfs, garage, moto }
export type PeerName = keyof typeof peers
