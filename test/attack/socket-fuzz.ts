/**
 * Sends damaged requests of every API and version through real sockets. The broker must answer the requests
 * of a connection in order, or close the connection.
 *
 * Each connection sends one stream of frames, which ends with a valid request. The response to this request
 * shows that the broker has handled everything before it. Only two kinds of streams may get no response to
 * their last request: a stream that ends within a frame, and a stream with a request for which the broker
 * waits, such as Fetch.
 */
import { connect } from 'node:net'
import type { Random } from '../../src/base/random.ts'
import { FrameAssembler } from '../../src/protocol/frame.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { EdgyValues, PlausibleValues } from '../support/fixtures/plausible-values.ts'
import { type Form, formOf, framed, number, withSite } from '../support/fixtures/wire-form.ts'
import { anyWord, broken } from '../support/harness/mutations.ts'
import { servedVersions, type Target } from './target.ts'

const LANES = 12
/**
 * The number of damaged frames that are made from one set of valid requests. Then the test creates missing
 * topics again, and generates a new set of valid requests.
 */
const FRAMES_PER_CORPUS = 25_000
const FORMS_PER_VERSION = 3
const ANSWER_MS_MAX = 5_000
const WAITING_MS = 40
const FRAME_BYTES_MAX = 100 << 20
const ADDRESSES = 250

/** APIs whose response may be delayed: Fetch, JoinGroup and SyncGroup. */
const mayWait = new Set([1, 11, 14])
const PRODUCE = 0

export interface FuzzOutcome {
  frames: number
  bytes: number
  connections: number
  answers: number
  closed: number
  /**
   * The number of streams that got no response to their last request, because the stream ended within a frame
   * or asked the broker to wait.
   */
  silent: number
  problems: string[]
}

export async function socketFuzz(target: Target, random: Random, frames: number): Promise<FuzzOutcome> {
  const outcome: FuzzOutcome = {
    frames: 0,
    bytes: 0,
    connections: 0,
    answers: 0,
    closed: 0,
    silent: 0,
    problems: [],
  }
  while (outcome.frames < frames && outcome.problems.length === 0 && target.broker.isRunning) {
    const corpus = await makeCorpus(target, random)
    const until = Math.min(frames, outcome.frames + FRAMES_PER_CORPUS)
    const lane = async () => {
      while (outcome.frames < until && outcome.problems.length < 10 && target.broker.isRunning) {
        await playStream(target, corpus, random, outcome)
      }
    }
    await Promise.all(Array.from({ length: LANES }, lane))
  }
  return outcome
}

async function makeCorpus(target: Target, random: Random): Promise<Form[]> {
  const topicIds = await target.createTopics()
  const all = [new PlausibleValues(random, topicIds), new EdgyValues(random, topicIds)]
  const forms: Form[] = []
  for (const { api, version } of servedVersions()) {
    for (const values of all) {
      for (let i = 0; i < FORMS_PER_VERSION; i++) forms.push(formOf(api, version, values))
    }
  }
  return forms
}

interface Expected {
  readonly key: number
  readonly correlationId: number
}

async function playStream(
  target: Target,
  corpus: readonly Form[],
  random: Random,
  outcome: FuzzOutcome,
): Promise<void> {
  const parts: Buffer[] = []
  const count = 1 + random.below(8)
  for (let i = 0; i < count; i++) parts.push(withSize(brokenForm(corpus, random, i + 1), random))
  parts.push(framed(formOf(ApiVersions, 0, new PlausibleValues(random), { correlationId: 0x7eeeeeee }).bytes))
  const stream = Buffer.concat(parts)
  outcome.frames += count
  outcome.bytes += stream.length
  outcome.connections++
  await new Stream(target, stream, random, outcome).play()
}

function brokenForm(corpus: readonly Form[], random: Random, correlationId: number): Buffer {
  const form = corpus[random.below(corpus.length)]!
  const other = () => corpus[random.below(corpus.length)]!.bytes
  let bytes = form.bytes
  const choice = random.below(20)
  if (choice >= 12 && choice < 16) bytes = lieAtSites(form, random)
  if (choice >= 15) {
    // Usually only the body is damaged, because a damaged header only makes the broker close the connection.
    const headBytes = random.below(10) === 0 ? 0 : Math.min(bytes.length, 19)
    const body = broken(bytes.subarray(headBytes), random, other)
    bytes = Buffer.concat([bytes.subarray(0, headBytes), body])
  }
  const own = Buffer.from(bytes)
  if (own.length >= 8) own.writeInt32BE(correlationId, 4)
  return own
}

function lieAtSites(form: Form, random: Random): Buffer {
  const { sites } = form
  if (sites.length === 0) return form.bytes
  return withSite(form, sites[random.below(sites.length)]!, anyWord(random))
}

/** Adds the frame's size in front of the bytes. About one size in 30 is wrong. */
function withSize(bytes: Buffer, random: Random): Buffer {
  switch (random.below(60)) {
    case 0:
      return Buffer.concat([anyWord(random), bytes])
    case 1:
      return Buffer.concat([number(4, Math.max(0, bytes.length - 8 + random.below(17))), bytes])
    default:
      return framed(bytes)
  }
}

/** Sends one stream on a new connection, and checks the responses. */
class Stream {
  readonly #target: Target
  readonly #bytes: Buffer
  readonly #random: Random
  readonly #outcome: FuzzOutcome
  readonly #expected: readonly Expected[]
  readonly #isPartial: boolean
  #next = 0

  constructor(target: Target, bytes: Buffer, random: Random, outcome: FuzzOutcome) {
    this.#target = target
    this.#bytes = bytes
    this.#random = random
    this.#outcome = outcome
    const { expected, isPartial } = framesOf(bytes)
    this.#expected = expected
    this.#isPartial = isPartial
  }

  play(): Promise<void> {
    const localAddress = `127.0.1.${1 + this.#random.below(ADDRESSES)}`
    const socket = connect({ host: '127.0.0.1', port: this.#target.port, noDelay: true, localAddress })
    const assembler = new FrameAssembler({
      frameBytesMax: 2 ** 30,
      frameBytesMin: 4,
      deliver: frame => this.#take(frame),
    })
    return new Promise(resolve => {
      let timer: NodeJS.Timeout
      const began = performance.now()
      const look = () => {
        const waitedMs = performance.now() - began
        if (this.#next === this.#expected.length && !this.#isPartial) return finish()
        if (waitedMs >= WAITING_MS && this.#maySilence()) {
          this.#outcome.silent++
          return finish()
        }
        if (waitedMs >= ANSWER_MS_MAX) {
          this.#fail('gets no response and is not closed')
          return finish()
        }
        timer = setTimeout(look, WAITING_MS)
      }
      const finish = () => {
        clearTimeout(timer)
        socket.removeAllListeners('close')
        socket.resetAndDestroy()
        resolve()
      }
      timer = setTimeout(look, WAITING_MS)
      socket.on('data', chunk => {
        assembler.push(chunk as Buffer)
        if (this.#next === this.#expected.length && !this.#isPartial) finish()
      })
      socket.on('error', error => {
        if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') this.#fail('is refused')
      })
      socket.on('close', () => {
        clearTimeout(timer)
        this.#outcome.closed++
        resolve()
      })
      socket.on('connect', () => void this.#send(bytes => socket.write(bytes)))
    })
  }

  /** Sends the stream in one piece, in a few pieces, or in up to 40 small pieces. */
  async #send(write: (bytes: Buffer) => void): Promise<void> {
    const way = this.#random.below(8)
    if (way > 1) return write(this.#bytes)
    const pieces = way === 0 ? 2 + this.#random.below(6) : Math.min(40, this.#bytes.length)
    const size = Math.ceil(this.#bytes.length / pieces)
    for (let at = 0; at < this.#bytes.length; at += size) {
      write(this.#bytes.subarray(at, at + size))
      await new Promise(resolve => setImmediate(resolve))
    }
  }

  #take(frame: Buffer): void {
    this.#outcome.answers++
    const correlationId = frame.readInt32BE(0)
    // Skips Produce requests that got no response. They may have acks=0, and then the broker does not
    // respond.
    while (
      this.#expected[this.#next]?.key === PRODUCE &&
      this.#expected[this.#next]!.correlationId !== correlationId
    ) {
      this.#next++
    }
    if (this.#expected[this.#next]?.correlationId !== correlationId) {
      this.#fail(`gets responses out of order: ${correlationId} instead of request ${this.#next}`)
    }
    this.#next++
  }

  #maySilence(): boolean {
    if (this.#isPartial && this.#next === this.#expected.length) return true
    for (let i = this.#next; i < this.#expected.length; i++) {
      const { key } = this.#expected[i]!
      if (mayWait.has(key)) return true
      if (key !== PRODUCE) return false
    }
    return true
  }

  #fail(what: string): void {
    this.#outcome.problems.push(`a stream ${what}: ${this.#bytes.toString('hex')}`)
  }
}

/**
 * Returns the complete frames of a stream, up to the first frame with an impossible size. `isPartial` is true
 * if the stream ends within a frame.
 */
function framesOf(stream: Buffer): { expected: Expected[]; isPartial: boolean } {
  const expected: Expected[] = []
  for (let at = 0; at + 4 <= stream.length;) {
    const size = stream.readInt32BE(at)
    if (size < 8 || size > FRAME_BYTES_MAX) {
      // An impossible size must make the broker close the connection. The test waits until this happens,
      // because the additional entry expects a response that can never arrive.
      return { expected: [...expected, { key: -1, correlationId: -1 }], isPartial: false }
    }
    if (at + 4 + size > stream.length) return { expected, isPartial: true }
    expected.push({ key: stream.readUInt16BE(at + 4), correlationId: stream.readInt32BE(at + 8) })
    at += 4 + size
    if (at > stream.length - 4 && at < stream.length) return { expected, isPartial: true }
  }
  return { expected, isPartial: false }
}
