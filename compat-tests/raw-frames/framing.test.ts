/** Sends malformed frames, and ApiVersions requests, with which a client asks what the broker supports. */
import { expect } from 'vitest'
import { apiKey, createTopic, produce } from '../../test/support/clients/requests.ts'
import { Connection, Reader, recordBatch, Writer } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'

async function withConnection<T>(
  { host, port }: Endpoint,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const connection = await Connection.open(host, port)
  return use(connection).finally(() => connection.close())
}

/**
 * Sends bytes on a new connection, and returns the response in hex. Returns `closed` if the broker closes the
 * connection, and `silent` if nothing happens for three seconds.
 */
async function outcome(endpoint: Endpoint, bytes: Buffer): Promise<string> {
  return withConnection(endpoint, async connection => {
    connection.send(bytes)
    const answer = connection.nextFrame().then(
      frame => frame.toString('hex'),
      () => 'closed',
    )
    return Promise.race([answer, sleep(3_000).then(() => 'silent')])
  })
}

const header = (key: number, version: number, correlationId = 7) =>
  new Writer().int16(key).int16(version).int32(correlationId).string('raw')

const framed = (writer: Writer) => {
  const body = writer.done()
  return new Writer().int32(body.length).raw(body).done()
}

/** Keys of the APIs that are compared. These are the APIs that clients need most. */
const servedApis = [0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 32, 37, 42, 60]

interface Range {
  key: number
  min: number
  max: number
}

function readRanges(answer: Reader, isFlexible: boolean): Range[] {
  const readRange = () => {
    const range = { key: answer.int16(), min: answer.int16(), max: answer.int16() }
    if (isFlexible) answer.uvarint()
    return range
  }
  return isFlexible ? Array.from({ length: answer.uvarint() - 1 }, readRange) : answer.array(readRange)
}

async function apiVersions(
  endpoint: Endpoint,
  version: number,
): Promise<{ errorCode: number; ranges: Range[] }> {
  return withConnection(endpoint, async connection => {
    const isFlexible = version >= 3
    const request = header(apiKey.apiVersions, version)
    if (isFlexible) request.uvarint(0).compactString('raw').compactString('1.0').uvarint(0)
    connection.sendFrame(request.done())
    // The header of this response has no tagged fields in any version, so that any client can decode it.
    const answer = new Reader(await connection.nextFrame())
    expect(answer.int32()).toBe(7)
    return { errorCode: answer.int16(), ranges: readRanges(answer, isFlexible && version <= 4) }
  })
}

suite('raw frames', scenario => {
  scenario('offers the same versions of each API', async fixture => {
    const answers: Record<string, unknown> = {}
    for (const version of [0, 1, 2, 3, 4]) {
      const { errorCode, ranges } = await apiVersions(fixture, version)
      const served = ranges.filter(({ key }) => servedApis.includes(key)).sort((a, b) => a.key - b.key)
      answers[`v${version}`] = { errorCode, served }
    }
    return answers
  })

  scenario('answers an unknown version of ApiVersions in version 0 with an error', async fixture => {
    const { errorCode, ranges } = await apiVersions({ ...fixture }, 127)
    return { errorCode, itself: ranges.find(({ key }) => key === apiKey.apiVersions) }
  })

  scenario('refuses old versions of Produce although it advertises them', async fixture => {
    const answers: Record<string, string> = {}
    for (const version of [0, 1, 2]) {
      const body = header(apiKey.produce, version).int16(-1).int32(1_000).int32(0)
      answers[`v${version}`] = await outcome(fixture, framed(body))
    }
    return answers
  })

  scenario('closes the connection after malformed requests', async fixture => ({
    unknownApi: await outcome(fixture, framed(header(9_999, 0))),
    unknownVersion: await outcome(fixture, framed(header(apiKey.metadata, 99))),
    negativeVersion: await outcome(fixture, framed(header(apiKey.metadata, -1))),
    negativeLength: await outcome(fixture, new Writer().int32(-1).done()),
    hugeLength: await outcome(fixture, new Writer().int32(0x7fffffff).raw(Buffer.alloc(100)).done()),
    http: await outcome(fixture, Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')),
    tls: await outcome(
      fixture,
      Buffer.from('160301020001000200030301000102030405060708090a0b0c0d0e0f', 'hex'),
    ),
    shortHeader: await outcome(fixture, framed(new Writer().int16(3))),
    countBeyondFrame: await outcome(fixture, framed(header(apiKey.metadata, 1).int32(1_000_000))),
    negativeString: await outcome(fixture, framed(header(apiKey.findCoordinator, 0).int16(-2))),
    interBrokerApi: await outcome(fixture, framed(header(4, 7))),
  }))

  scenario('ignores bytes after a request', async fixture =>
    withConnection(fixture, async connection => {
      const codeOf = async (key: number, version: number, body: string, skipped: number) => {
        connection.sendFrame(header(key, version).raw(Buffer.from(body, 'hex')).done())
        const answer = new Reader(await connection.nextFrame())
        answer.raw(4 + skipped)
        return answer.int16()
      }
      return {
        versions: await codeOf(apiKey.apiVersions, 0, '00', 0),
        // This is a Heartbeat with an empty group id, followed by 4 extra bytes.
        plain: await codeOf(
          apiKey.heartbeat,
          0,
          `0000 00000000 0000 ${'ff'.repeat(4)}`.replaceAll(' ', ''),
          0,
        ),
        // This is a Heartbeat of version 4, also with an empty group id. Its last three bytes are an unknown
        // tagged field without content.
        flexible: await codeOf(apiKey.heartbeat, 4, '00 01 00000000 01 00 00 010000'.replaceAll(' ', ''), 5),
      }
    }),
  )

  scenario('answers a request that arrives byte by byte', async fixture =>
    withConnection(fixture, async connection => {
      for (const byte of framed(header(apiKey.apiVersions, 0))) {
        connection.send(Buffer.from([byte]))
        await sleep(1)
      }
      const answer = new Reader(await connection.nextFrame())
      return { correlationId: answer.int32(), errorCode: answer.int16() }
    }),
  )

  scenario('answers requests in order when they arrive together', async fixture =>
    withConnection(fixture, async connection => {
      const topic = fixture.name()
      await createTopic(connection, topic, 1)
      const target = { topic, partition: 0 }
      // `Connection` checks that the responses arrive in the order of the requests.
      const asked: Promise<unknown>[] = []
      for (let index = 0; index < 20; index++) {
        asked.push(produce(connection, target, recordBatch([{ value: Buffer.from(`${index}`) }])))
        const versions = connection.request(apiKey.apiVersions, 0, Buffer.alloc(0))
        asked.push(versions.then(answer => answer.int16()))
      }
      return Promise.all(asked)
    }),
  )

  scenario('accepts a request without a client id', async fixture =>
    withConnection(fixture, async connection => {
      connection.sendFrame(new Writer().int16(apiKey.apiVersions).int16(0).int32(1).string(null).done())
      const answer = new Reader(await connection.nextFrame())
      return { correlationId: answer.int32(), errorCode: answer.int16() }
    }),
  )

  scenario('returns errors for missing and invalid topic names', async fixture =>
    withConnection(fixture, async connection => {
      const ask = async (topic: string, mayCreate: boolean) => {
        const body = new Writer()
          .int32(1)
          .string(topic)
          .int8(mayCreate ? 1 : 0)
        const answer = await connection.request(apiKey.metadata, 4, body.done())
        answer.int32()
        answer.array(() => [answer.int32(), answer.string(), answer.int32(), answer.string()])
        answer.string()
        answer.int32()
        answer.int32()
        return answer.int16()
      }
      return {
        unknown: await ask(fixture.name('unknown'), false),
        slash: await ask('a/b', true),
        slashLookedUp: await ask('a/b', false),
        dots: await ask('..', true),
        empty: await ask('', true),
        long: await ask('x'.repeat(250), true),
        zero: await ask('a\0b', true),
      }
    }),
  )
})
