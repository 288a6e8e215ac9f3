/** A name server on UDP (RFC 1035) that knows a few types of records, and answers slowly or not at all. */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv4 } from 'node:net'

const HEADER_BYTES = 12
const TYPE_A = 1
const OTHER_TYPES: Record<number, OtherType> = { 2: 'NS', 5: 'CNAME', 16: 'TXT' }
const [NO_ERROR, SERVER_FAILURE, NO_SUCH_NAME] = [0, 2, 3]

type OtherType = 'NS' | 'CNAME' | 'TXT'

export class NameServer {
  /** The answer for each name. IPv6 addresses must have all eight groups. Other names do not exist. */
  readonly names = new Map<string, readonly string[] | 'ignored' | 'failure'>()
  /** The names of all questions for A records. */
  readonly asked: string[] = []
  /** The records that are not addresses, by name. A dot in a text separates its chunks. */
  readonly records = new Map<string, { [Type in OtherType]?: readonly string[] }>()
  /** The names of all questions for such records. */
  readonly askedForRecords = new Set<string>()
  delayMs = 0
  readonly #socket: Socket
  #isClosed = false

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('message', (question, { port, address }) => {
      const answer = this.#answerTo(question)
      if (answer) setTimeout(() => this.#isClosed || socket.send(answer, port, address), this.delayMs)
    })
  }

  static async open(port = 0, host = '127.0.0.1'): Promise<NameServer> {
    const socket = createSocket('udp4').bind(port, host)
    await once(socket, 'listening')
    return new NameServer(socket)
  }

  /** Its address, as `host:port`. */
  get address(): string {
    const { address, port } = this.#socket.address()
    return `${address}:${port}`
  }

  close(): void {
    this.#isClosed = true
    this.#socket.close()
  }

  #answerTo(question: Buffer): Buffer | undefined {
    const labels: string[] = []
    let at = HEADER_BYTES
    for (; question[at]! > 0; at += 1 + question[at]!)
      labels.push(question.toString('latin1', at + 1, at + 1 + question[at]!))
    const name = labels.join('.').toLowerCase()
    const type = question.readUInt16BE(at + 1)
    if (type === TYPE_A) this.asked.push(name)
    const other = OTHER_TYPES[type]
    if (other) this.askedForRecords.add(name)
    const entry = this.names.get(name) ?? (this.records.has(name) ? [] : undefined)
    if (entry === 'ignored') return undefined
    const addresses = typeof entry === 'object' ? entry.filter(one => isIPv4(one) === (type === TYPE_A)) : []
    const data = other
      ? (this.records.get(name)?.[other] ?? []).map(text => labelsOf(other === 'TXT' ? text : `${text}.`))
      : addresses.map(bytesOf)
    const code = entry === undefined ? NO_SUCH_NAME : entry === 'failure' ? SERVER_FAILURE : NO_ERROR
    const header = Buffer.of(question[0]!, question[1]!, 0x81, 0x80 | code, 0, 1, 0, data.length, 0, 0, 0, 0)
    const records = data.map(bytes => {
      // A pointer to the name in the question, the type, class IN, and a lifetime of 60 s.
      return Buffer.of(0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 60, 0, bytes.length, ...bytes)
    })
    return Buffer.concat([header, question.subarray(HEADER_BYTES, at + 5), ...records])
  }
}

function labelsOf(text: string): Buffer {
  return Buffer.concat(text.split('.').map(label => Buffer.of(label.length, ...Buffer.from(label))))
}

function bytesOf(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number))
  const groups = address.split(':').map(group => group.padStart(4, '0'))
  return Buffer.from(groups.join(''), 'hex')
}
