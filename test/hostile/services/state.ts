/** Fills the services with large state. The largest resource of each kind has the same name. */
import { NodeNetwork } from '../../../src/base/node/node-network.ts'
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import { NbdClient } from '../../support/clients/nbd-client.ts'
import { NfsClient } from '../../support/clients/nfs-client.ts'

export const LARGE = 'large'
export const PROXY_TYPE = 'application/vnd.kafka.json.v2+json'

/** Valid values for the fields in which `LARGE` would not be one. */
export const PLAUSIBLE: Readonly<Record<string, string>> = {
  path: 'missing',
  id: '1',
  version: '1',
  partition: '0',
  partNumber: '1',
  'list-type': '2',
  schema: '"string"',
  sink: 'http://127.0.0.1:9',
  specversion: '1.0',
  route: 'GET /topics',
  'x-amz-copy-source': `/${LARGE}/${LARGE}`,
}

/** A broker's ports by name, and the headers with which its administrator logs in. */
export interface Target {
  readonly ports: Readonly<Record<string, number>>
  readonly login: Readonly<Record<string, string>>
}

const times = (count: number, run: (index: number) => Promise<unknown>) =>
  forEachConcurrently(16, Array(count).keys(), async index => void (await run(index)))

/** Sends a valid request such as `PUT /a`, and returns the body of the response. */
export async function ask(
  { ports, login }: Target,
  port: string,
  line: string,
  body?: unknown,
  type = 'application/json',
): Promise<string> {
  const [method, path] = line.split(' ') as [string, string]
  const response = await fetch(`http://127.0.0.1:${ports[port]}${path}`, {
    method,
    headers: { 'content-type': type, ...login },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${line}: ${response.status} ${text}`)
  return text
}

/** Writes 10,000 keys of 1 kB and one of 1 MB, unless they are there. */
export async function fillStore(target: Target): Promise<void> {
  const call = (path: string, body: object) => ask(target, 'kv', `POST /v3/kv/${path}`, body)
  const range = { key: btoa(`${LARGE}/`), range_end: btoa(`${LARGE}0`), count_only: true }
  if (JSON.parse(await call('range', range)).count >= 10_000) return
  const value = btoa('v'.repeat(1_000))
  await times(100, batch => {
    const keys = Array.from({ length: 100 }, (_, index) => btoa(`${LARGE}/${batch}/${index}`))
    return call('txn', { success: keys.map(key => ({ request_put: { key, value } })) })
  })
  await call('put', { key: btoa(LARGE), value: btoa('v'.repeat(1_000_000)) })
}

export async function fillTopics(target: Target): Promise<void> {
  const proxy = (line: string, body: object) => ask(target, 'events', line, body, PROXY_TYPE)
  await ask(target, 'http', 'POST /api/v1/topics', { name: LARGE, partitions: 200 })
  await proxy(`POST /topics/${LARGE}`, { records: [{ value: 'v'.repeat(900_000), partition: 0 }] })
  const records = Array.from({ length: 5_000 }, (_, index) => ({
    value: 'v'.repeat(1_000),
    partition: index % 8,
  }))
  for (let count = 0; count < 4; count++) await proxy(`POST /topics/${LARGE}`, { records })
  const instance = `/consumers/${LARGE}/instances/${LARGE}`
  const partition = { topic: LARGE, partition: 0 }
  await proxy(`POST /consumers/${LARGE}`, { name: LARGE, 'auto.commit.enable': false })
  await proxy(`POST ${instance}/assignments`, { partitions: [partition] })
  await proxy(`POST ${instance}/offsets`, {
    offsets: [{ ...partition, offset: 0, metadata: '\x01'.repeat(4_000) }],
  })
  await ask(target, 'events', `PUT /events/v1/subscriptions/${LARGE}`, {
    topics: [LARGE],
    sink: PLAUSIBLE.sink,
  })
}

export async function fillRegistry(target: Target): Promise<void> {
  const register = (subject: string, count: number) => {
    const fields = Array.from({ length: count }, (_, index) => ({
      name: `f${index}`,
      type: 'int',
      doc: 'd'.repeat(400),
    }))
    const schema = JSON.stringify({ type: 'record', name: subject, fields })
    return ask(target, 'schemas', `POST /subjects/${subject}/versions`, { schema })
  }
  await register(LARGE, 2_000)
  await times(300, index => register(`${LARGE}${index}`, 20))
}

/** Returns the id of an upload that is under way. */
export async function fillBucket(target: Target): Promise<string> {
  await ask(target, 's3', `PUT /${LARGE}`)
  await ask(target, 's3', `PUT /${LARGE}/${LARGE}`, 'v'.repeat(16 << 20))
  await times(1_000, index =>
    ask(target, 's3', `PUT /${LARGE}/${LARGE}${index}${(index < 900 ? 'k' : '%22').repeat(1_000)}`, 'v'),
  )
  return /<UploadId>(.+?)</.exec(await ask(target, 's3', `POST /${LARGE}/${LARGE}?uploads`))![1]!
}

export async function fillVolume(target: Target): Promise<void> {
  await ask(target, 'http', `PUT /volumes/${LARGE}`, { size: 2 ** 40 })
  const address = { host: '127.0.0.1', port: target.ports.volumes! }
  const disk = await NbdClient.open(new NodeNetwork(), address, `${LARGE}/holder`)
  await times(1_000, index => disk.write(index << 17, Buffer.alloc(16 << 10, 1)))
  await disk.disconnect()
}

/** Returns the handles of a large directory and of a large file. */
export async function fillFileSystem(target: Target): Promise<Buffer[]> {
  await ask(target, 'http', `PUT /files/${LARGE}`, {})
  const nfs = await NfsClient.connect(new NodeNetwork(), { host: '127.0.0.1', port: target.ports.files! })
  const root = await nfs.mount(`/${LARGE}`)
  const file = await nfs.create(root, LARGE)
  await times(64, index => nfs.write(file, index << 18, Buffer.alloc(1 << 18, 1)))
  await times(2_000, index => nfs.create(root, `${LARGE}${index}`))
  nfs.close()
  return [root, file]
}
