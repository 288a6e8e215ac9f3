/**
 * Tests that corrupted messages cannot harm the decoder, the header reader and the frame assembler.
 *
 * A corrupted message may cause only a `DecodeError` or a `FrameError`. It must be processed within 200 ms.
 * All messages together must not increase the memory use by 64 MiB or more.
 *
 * @module-tag system
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { vectors } from '../../test/support/fixtures/kafka-reference.ts'
import { casesByEffort } from '../../test/support/harness/effort.ts'
import { broken } from '../../test/support/harness/mutations.ts'
import { seed } from '../../test/support/harness/seeds.ts'
import type { Random } from '../base/random.ts'
import { apis, findAnyMessage } from './catalogue.ts'
import { decode, encode } from './codec.ts'
import { FrameAssembler, FrameError } from './frame.ts'
import { RequestHeader, readRequestHeader } from './header.ts'
import { DecodeError, Reader } from './reader.ts'
import type { AnyMessage } from './schema.ts'

const frames = casesByEffort({ quick: 100_000, ci: 1_000_000, long: 5_000_000 })
const DECODE_MS_MAX = 200
const GROWTH_BYTES_MAX = 64 << 20

interface Sample {
  message: AnyMessage
  version: number
  bytes: Buffer
}

const samples: Sample[] = vectors().map(({ name, version, hex }) => ({
  message: findAnyMessage(name)!,
  version,
  bytes: Buffer.from(hex, 'hex'),
}))

function brokenSample(bytes: Buffer, random: Random): Buffer {
  return broken(bytes, random, () => samples[random.below(samples.length)]!.bytes)
}

/**
 * Runs a function and returns its duration in milliseconds. Ignores a `DecodeError` or `FrameError`, and
 * throws any other error.
 */
function attempt(run: () => void, context: () => string): number {
  const start = performance.now()
  try {
    run()
  } catch (error) {
    if (!(error instanceof DecodeError || error instanceof FrameError)) {
      throw new Error(`${context()}: ${String(error)}`, { cause: error })
    }
  }
  return performance.now() - start
}

Error.stackTraceLimit = 0 // creating stack traces would take most of the test's time

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/**
 * Returns the number of bytes of memory in use. After a garbage collection, another thread frees the memory
 * of unused buffers, which takes a moment. So this function repeats the collection until the number no longer
 * falls.
 */
function memory(): number {
  let least = Infinity
  for (let quiet = 0; quiet < 3; quiet++) {
    collectGarbage()
    const { heapUsed, external } = process.memoryUsage()
    if (heapUsed + external < least - (1 << 20)) quiet = 0
    least = Math.min(least, heapUsed + external)
  }
  return least
}

/**
 * Runs `count` functions and returns the longest duration in milliseconds. If a function takes too long, runs
 * it up to three more times, because the machine may have been busy. Throws if the function takes too long
 * every time.
 */
function slowest(count: number, next: () => [run: () => void, context: () => string]): number {
  let worst = 0
  for (let i = 0; i < count; i++) {
    const [run, context] = next()
    let taken = attempt(run, context)
    for (let again = 0; taken > DECODE_MS_MAX && again < 3; again++)
      taken = Math.min(taken, attempt(run, context))
    if (taken > DECODE_MS_MAX) throw new Error(`${context()}: ${taken} ms`)
    worst = Math.max(worst, taken)
  }
  return worst
}

test(`${frames} corrupted messages do no harm (LOGGERHEAD_SEED=${seed})`, () => {
  // The first call compiles a decoder, which would otherwise count as slow decoding and as memory growth.
  for (const { message, version, bytes } of samples) decode(message, version, bytes)
  const random = new SeededRandom(seed)
  const before = memory()
  slowest(frames, () => {
    const { message, version, bytes } = samples[random.below(samples.length)]!
    const input = brokenSample(bytes, random)
    return [
      () => void decode(message, version, input),
      () => `${message.name} ${version} ${input.toString('hex')} (LOGGERHEAD_SEED=${seed})`,
    ]
  })
  expect(memory() - before).toBeLessThan(GROWTH_BYTES_MAX)
})

test(`corrupted headers and streams do no harm (LOGGERHEAD_SEED=${seed})`, () => {
  const flexibleSince: number[] = []
  for (const api of apis) flexibleSince[api.key] = api.flexibleSince
  const random = new SeededRandom(seed).fork('streams')
  const requests = samples.filter(sample => sample.message.name.endsWith('Request'))
  const before = memory()
  slowest(frames / 10, () => {
    const { message, version, bytes } = requests[random.below(requests.length)]!
    const api = apis.find(each => each.request === message)!
    const header = encode(RequestHeader, version >= api.flexibleSince ? 2 : 1, {
      requestApiKey: api.key,
      requestApiVersion: version,
      correlationId: 1,
      clientId: 'me',
    })
    const request = Buffer.concat([header, bytes])
    const size = Buffer.alloc(4)
    size.writeInt32BE(request.length)
    const stream = brokenSample(Buffer.concat([size, request, size, request]), random)
    return [
      () => {
        const deliver = (frame: Buffer) => void readRequestHeader(new Reader(frame), flexibleSince)
        const assembler = new FrameAssembler({ frameBytesMax: 100 << 20, deliver })
        for (let at = 0; at < stream.length;) {
          const end = at + 1 + random.below(64)
          assembler.push(stream.subarray(at, end))
          at = end
        }
        if (assembler.heldBytes > 2 * stream.length + 4096) throw new Error(`holds ${assembler.heldBytes}`)
      },
      () => `stream ${stream.toString('hex')} (LOGGERHEAD_SEED=${seed})`,
    ]
  })
  expect(memory() - before).toBeLessThan(GROWTH_BYTES_MAX)
})

test('large frames with false sizes take no more time and memory than their own size warrants', () => {
  const before = memory()
  for (const { message, version, bytes } of samples.filter(sample =>
    sample.message.name.endsWith('Request'),
  )) {
    const input = Buffer.concat([bytes.subarray(0, bytes.length / 2), Buffer.alloc(1 << 20, bytes[0] ?? 1)])
    const context = () => `${message.name} ${version}`
    const run = () => void decode(message, version, input)
    expect(Math.min(attempt(run, context), attempt(run, context)), context()).toBeLessThan(DECODE_MS_MAX)
  }
  expect(memory() - before).toBeLessThan(GROWTH_BYTES_MAX)
})
