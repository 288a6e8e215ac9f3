/**
 * Clients of S3. They put, copy, read and delete a few objects through all brokers. The segments are small,
 * so garbage is collected all the time.
 *
 * - The history is linearizable, and a GET returns a body that somebody has written, or fails.
 * - Each acknowledged object has one event. Events are in order, and the last one of a key names its object.
 * - All indexes are equal, including a rebuilt one. After everything is deleted, the space is freed.
 */
import { hash } from 'node:crypto'
import {
  findMisfit,
  type Operation,
  type Timed,
  type Values,
} from '../../support/checkers/linearizability.ts'
import { PortClient, type SentHeaders } from '../../support/clients/port-client.ts'
import type { RestoreCheck } from '../environment.ts'
import { createTopic, readAll } from '../topics.ts'
import { BlobClients } from './blob-clients.ts'

export const OBJECT_SETTINGS = { 'loggerhead.blobs.segment.bytes': 1 << 20 }
const KEYS = ['a', 'a/b', 'c']
const CLIENTS = 4
const OPERATIONS = 30
const PAUSE_MS = 400
const SIZES = [7, 7, 5_000, 100_000, 262_144, 300_000, 900_000]
const PATIENCE_MS = 20_000

type Answer = { status: number; headers: SentHeaders; body: Buffer }

const textsOf = ({ body }: Answer, name: string) =>
  Array.from(String(body).matchAll(RegExp(`<${name}>(.*?)</${name}>`, 'g')), match => match[1]!)

export class ObjectClients extends BlobClients {
  readonly history: Operation[] = []
  readonly counts = { written: 0, refused: 0, read: 0, events: 0 }
  /** The topic with the events of the bucket. */
  readonly eventTopic = `${this.name}-changes`
  /** The size of each value. Its body repeats its name. */
  readonly #sizes = new Map<string, number>()
  readonly #etags = new Map<string, string>()
  /** The value that each key had when a client last looked. */
  readonly #known = new Map<string, string | null>()
  /** The ids of the requests that have created an object. */
  readonly #created: string[] = []

  async start(): Promise<void> {
    await this.insist(async () => {
      const client = await this.stage.connect('creator')
      await createTopic(client, this.eventTopic, 1, {}).finally(() => this.stage.end(client))
    })
    const events = ['Created', 'Removed'].map(name => `<Event>s3:Object${name}:*</Event>`).join('')
    const rule = `<QueueConfiguration><Queue>arn:loggerhead:kafka:::${this.eventTopic}</Queue>${events}</QueueConfiguration>`
    const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
    await this.#insist('PUT ')
    await this.#insist('PUT ?notification', `<NotificationConfiguration>${rule}</NotificationConfiguration>`)
    if (this.stage.random.below(5) === 0) await this.#insist('PUT ?versioning', versioning)
  }

  protected play() {
    return Array.from({ length: CLIENTS }, async () => {
      for (let count = 0; count < OPERATIONS && this.isRunning; count++) {
        await this.rest(PAUSE_MS)
        await this.#operate(this.pick(KEYS))
      }
    })
  }

  /** The restored objects count as reads that took as long as the backup. */
  atBackup(): RestoreCheck {
    return backup => this.check(backup)
  }

  async check(times?: Timed): Promise<void> {
    const { length } = this.history
    for (const broker of this.stage.brokers())
      for (const key of KEYS)
        await this.insist(async () => (await this.#get(key, broker)) ?? Promise.reject(key))
    const misfit = findMisfit(this.history.map((one, at) => (at < length ? one : { ...one, ...times })))
    if (misfit) this.stage.fail(`no order explains ${JSON.stringify(misfit)}`)
  }

  /** Checks that each acknowledged object has one event, and that the last events match the bucket. */
  async findWrongEvent(): Promise<string | undefined> {
    const client = await this.stage.connect('events')
    const records = await readAll(client, this.eventTopic, 1).finally(() => this.stage.end(client))
    const events = records.map(({ value }) => JSON.parse(String(value)).Records[0])
    const ids = events.map(event => event.responseElements['x-amz-request-id'])
    const objects: { key: string; eTag?: string; sequencer: string }[] = events.map(({ s3 }) => s3.object)
    this.counts.events = events.length
    if (new Set(ids).size < ids.length) return 'a request has two events'
    if (objects.some((one, at) => at > 0 && one.sequencer <= objects[at - 1]!.sequencer))
      return 'the events are out of order'
    for (const id of this.#created) if (!ids.includes(id)) return `request ${id} has no event`
    for (const [key, value] of this.#known)
      if (objects.findLast(one => one.key === key)?.eTag !== this.#etags.get(value!))
        return `the last event of ${key} is not that of ${value}`
    return undefined
  }

  async clear(): Promise<void> {
    for (const [list, id] of [
      ['versions', 'versionId'],
      ['uploads', 'uploadId'],
    ] as const) {
      const page = await this.#insist(`GET ?${list}`)
      const ids = textsOf(page, id[0]!.toUpperCase() + id.slice(1))
      for (const [at, key] of textsOf(page, 'Key').entries())
        await this.#insist(`DELETE /${key}?${id}=${ids[at]}`)
    }
  }

  async #operate(key: string): Promise<unknown> {
    const kind = this.pick(['get', 'get', 'get', 'put', 'put', 'swap', 'swap', 'upload', 'copy', 'delete'])
    if (kind === 'get') return this.#get(key)
    if (kind === 'delete') return this.#write(`DELETE /${key}`, '', {}, {}, { [key]: null })
    const source = kind === 'copy' ? this.pick(KEYS.filter(one => one !== key)) : key
    const known = this.#known.get(source) ?? null
    const etag = `"${this.#etags.get(known!)}"`
    if (kind === 'copy') {
      const headers = { 'x-amz-copy-source': `${this.name}/${source}`, 'x-amz-copy-source-if-match': etag }
      return this.#write(`PUT /${key}`, '', headers, { [source]: known }, { [key]: known })
    }
    const value = `${this.#sizes.size}`.padEnd(7, '.')
    const body = Buffer.alloc(this.#sizes.set(value, this.pick(SIZES)).get(value)!, value)
    const md5 = hash('md5', body)
    this.#etags.set(value, kind === 'upload' ? `${hash('md5', Buffer.from(md5, 'hex'))}-1` : md5)
    const [condition, seen] =
      kind === 'put' ? [{}, {}] : [known ? { 'if-match': etag } : { 'if-none-match': '*' }, { [key]: known }]
    if (kind !== 'upload') return this.#write(`PUT /${key}`, body, condition, seen, { [key]: value })
    const [uploadId] = textsOf(await this.#send(`POST /${key}?uploads`), 'UploadId')
    const path = `/${key}?uploadId=${uploadId}`
    if (!uploadId || (await this.#send(`PUT ${path}&partNumber=1`, body)).status !== 200) return undefined
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${md5}</ETag></Part></CompleteMultipartUpload>`
    return this.#write(`POST ${path}`, parts, condition, seen, { [key]: value })
  }

  async #write(line: string, body: string | Buffer, headers: SentHeaders, seen: Values, written: Values) {
    const calledAt = this.now
    const answer = await this.#send(line, body, headers)
    const [key, value] = Object.entries(written)[0]!
    // The broker repeats a completion that has no answer. By then, its object may be gone with the upload.
    const isUnknown = answer.status >= 500 || textsOf(answer, 'Code')[0] === 'NoSuchUpload'
    if (isUnknown) this.history.push({ calledAt, answeredAt: Infinity, seen, written })
    else if (answer.status >= 400) this.counts.refused++
    else {
      this.history.push({ calledAt, answeredAt: this.now, seen, written })
      this.counts.written++
      this.#known.set(key, value)
      if (value) this.#created.push(answer.headers['x-amz-request-id']!)
    }
  }

  /** Returns the number of reads so far, or undefined if this one has failed. */
  async #get(key: string, broker?: number): Promise<number | undefined> {
    const calledAt = this.now
    const { status, body, headers } = await this.#send(`GET /${key}`, '', {}, broker)
    if (status >= 500) return undefined
    const value = status === 404 ? null : body.toString('latin1', 0, 7)
    const isWhole = (value: string) =>
      body.equals(Buffer.alloc(this.#sizes.get(value) ?? 0, value)) &&
      headers.etag === `"${this.#etags.get(value)}"`
    if (value !== null && !isWhole(value))
      this.stage.fail(`nobody has written these ${body.length} bytes of ${key}`)
    this.history.push({ calledAt, answeredAt: this.now, seen: { [key]: value }, written: {} })
    this.#known.set(key, value)
    return ++this.counts.read
  }

  /** Returns status 599 if the connection fails or nothing arrives. Some responses are read slowly. */
  async #send(
    line: string,
    body: string | Buffer = '',
    headers: SentHeaders = {},
    broker = this.anyBroker(),
  ) {
    const [network, address] = this.stage.route('objects', 1, broker)
    const port = new PortClient(network, address, 65_536)
    const own = { ':authority': `${address.host}:${address.port}`, 'content-length': `${body.length}` }
    const fetch = async () => {
      const exchange = await port.open(line.replace(' ', ` /${this.name}`), { ...own, ...headers })
      void exchange.write(Buffer.from(body), true)
      if (line.startsWith('GET') && this.stage.random.below(4) === 0) await this.pause(2_500)
      return exchange.whole()
    }
    const lost = { status: 599, headers: {}, body: Buffer.from('no answer') }
    const answer: Answer = await this.within(PATIENCE_MS, fetch()).catch(() => lost)
    void port.close()
    const isWrong = /^(InternalError|NoSuchBucket)$/.test(textsOf(answer, 'Code')[0] ?? '')
    if (isWrong || [400, 403, 501].includes(answer.status))
      this.stage.fail(`node ${broker} has answered ${line} with ${answer.body}`)
    return answer
  }

  /** Repeats a request until it has succeeded. */
  async #insist(line: string, body = ''): Promise<Answer> {
    for (let count = 0; ; count++, await this.pause(1_000)) {
      const answer = await this.#send(line, body)
      if (answer.status < 500) return answer
      if (count === 30) throw new Error(`${line} still fails: ${answer.body}`)
    }
  }
}
