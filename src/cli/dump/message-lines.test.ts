import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { vectors } from '../../../test/support/fixtures/kafka-reference.ts'
import { allMessages, findAnyMessage } from '../../protocol/catalogue.ts'
import { encode } from '../../protocol/codec.ts'
import { type MessageJson, messageFromJson } from '../../protocol/json.ts'
import type { AnyField, AnyMessage } from '../../protocol/schema.ts'
import { decodeHexMessage, decodeLine, encodeHexMessage, encodeLine } from './message-lines.ts'

const bin = fileURLToPath(new URL('../../../bin/loggerhead.js', import.meta.url))
/**
 * Environment variables as in a process that npx has started. They make the command's hints begin with `npx`.
 */
const env = { ...process.env, npm_config_user_agent: 'npm' }
const run = (args: string[], input = '') =>
  spawnSync(process.execPath, [bin, ...args], { encoding: 'utf8', input, env })

test('decodes every vector to a message with the same bytes in every field', { tags: 'system' }, () => {
  for (const vector of vectors()) {
    const { message } = JSON.parse(decodeLine(JSON.stringify(vector)))
    // Some test vectors contain tagged fields with their default values, which `decodeLine` omits. All other
    // fields must be equal.
    expect(vector.message).toMatchObject(message)
    expect(encodeHexMessage(vector.name, vector.version, message)).toBe(vector.hex)
  }
})

test('encodes every vector to Kafka’s bytes', () => {
  for (const { name, version, message, hex } of vectors()) {
    expect(JSON.parse(encodeLine(JSON.stringify({ name, version, message })))).toEqual({
      name,
      version,
      message,
      hex,
    })
  }
})

test('encodes what decode prints, for every version of every message', () => {
  for (const message of allMessages) {
    for (let version = message.versions[0]; version <= message.versions[1]; version++) {
      const hex = encodeEmpty(message, version)
      const json = decodeHexMessage(message.name, version, hex)
      expect([message.name, version, encodeHexMessage(message.name, version, json)]).toEqual([
        message.name,
        version,
        hex,
      ])
    }
  }
})

/** Returns the bytes of a message as hex. Every field of the message has its default value. */
function encodeEmpty(message: AnyMessage, version: number): string {
  const values = Object.fromEntries(
    Object.entries<AnyField>(message.fields).map(([name, field]) => [name, field.fallback]),
  )
  return encode(message, version, values).toString('hex')
}

describe('names the field that cannot be converted:', () => {
  const heartbeat = { groupId: 'g', generationId: 1, memberId: 'm' }
  test.each<[MessageJson, string]>([
    [{ ...heartbeat, generationId: '1' }, 'generationId: "1" is not a whole number'],
    [{ ...heartbeat, generationId: 1.5 }, 'generationId: 1.5 is not a whole number'],
    [
      { ...heartbeat, generationId: 2 ** 31 },
      'generationId: 2147483648 is outside int32 (-2147483648 to 2147483647)',
    ],
    [{ ...heartbeat, groupId: null }, 'groupId: null is not allowed in version 0'],
    [{ ...heartbeat, groupInstanceId: 'x' }, 'groupInstanceId: not in version 0'],
    [{ ...heartbeat, group: 'x' }, 'group: no such field'],
    [{ ...heartbeat, constructor: 'x' }, 'constructor: no such field'],
    [{ groupId: 'g', memberId: 'm' }, 'generationId: missing'],
    [[], 'message: [] is not an object'],
    [null, 'message: null is not an object'],
  ])('%j', (message, reason) => {
    expect(() => encodeHexMessage('HeartbeatRequest', 0, message)).toThrow(reason)
  })

  test('in lists, with the index', () => {
    const topics = [
      { name: 'a', partitions: [] },
      { name: 'b', partitions: [{ partitionIndex: 'x', timestamp: 0 }] },
    ]
    expect(() => encodeHexMessage('ListOffsetsRequest', 1, { replicaId: -1, topics })).toThrow(
      'topics[1].partitions[0].partitionIndex: "x" is not a whole number',
    )
  })

  test('bytes, uuids, floats and numbers beyond 2^53', () => {
    const message = findAnyMessage('SyncGroupResponse')!
    expect(() => messageFromJson(message, 0, { errorCode: 0, assignment: '!' })).toThrow('"!" is not base64')
    expect(() => encodeHexMessage('MetadataRequest', 12, { topics: [{ name: null, topicId: 'x' }] })).toThrow(
      'uuid',
    )
    const records =
      '{"topics":[{"name":"t","partitions":[{"partitionIndex":0,"offset":9007199254740993}]}],"timeoutMs":0}'
    expect(() => encodeHexMessage('DeleteRecordsRequest', 0, JSON.parse(records))).toThrow('is outside int64')
  })

  test('unknown names and versions', () => {
    expect(() => decodeHexMessage('Fetch', 4, '')).toThrow(
      'there is no message Fetch; expected a name such as FetchRequest',
    )
    expect(() => encodeHexMessage('FetchRequest', 99, {})).toThrow(
      'FetchRequest does not support version 99, only 4 to 18',
    )
    expect(() => decodeHexMessage('FetchRequest', 4, 'abc')).toThrow('the bytes are not hexadecimal')
    expect(() => decodeHexMessage('HeartbeatResponse', 0, '000000')).toThrow('1 bytes after the end')
  })
})

test('accepts 2^63−1 where Kafka uses it for “no limit”', () => {
  const fetch = (highWatermark: number): MessageJson => ({
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 0,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: 0,
    topics: [
      {
        topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
        partitions: [
          {
            partition: 0,
            currentLeaderEpoch: 0,
            fetchOffset: 0,
            lastFetchedEpoch: 0,
            logStartOffset: 0,
            partitionMaxBytes: 0,
            highWatermark,
          },
        ],
      },
    ],
    forgottenTopicsData: [],
    rackId: '',
  })
  const unbounded = JSON.parse('9223372036854775807')
  expect(
    decodeHexMessage('FetchRequest', 18, encodeHexMessage('FetchRequest', 18, fetch(unbounded))),
  ).not.toHaveProperty('topics.0.partitions.0.highWatermark')
  expect(decodeHexMessage('FetchRequest', 18, encodeHexMessage('FetchRequest', 18, fetch(5)))).toHaveProperty(
    'topics.0.partitions.0.highWatermark',
    5,
  )
})

describe('the command', { tags: 'system' }, () => {
  test('converts one message to JSON and back to hex', () => {
    const message = '{"clientSoftwareName":"kcat","clientSoftwareVersion":"1.7.1"}'
    const hex = '056b63617406312e372e3100'
    expect(run(['decode', 'ApiVersionsRequest', '3', hex])).toMatchObject({
      status: 0,
      stdout: `${message}\n`,
    })
    expect(run(['encode', 'ApiVersionsRequest', '3', message])).toMatchObject({
      status: 0,
      stdout: `${hex}\n`,
    })
  })

  test('converts lines in order, and reports an error in the line that has it', () => {
    const input = [
      '{"name":"HeartbeatResponse","version":0,"hex":"001b"}',
      'x',
      '[]',
      '{"name":"HeartbeatResponse","version":0}',
      '{"name":"HeartbeatResponse","version":7,"hex":""}',
    ]
    const { status, stdout } = run(['decode', '--jsonl'], input.join('\n'))
    expect(status).toBe(0)
    expect(
      stdout
        .trimEnd()
        .split('\n')
        .map(line => JSON.parse(line)),
    ).toEqual([
      { name: 'HeartbeatResponse', version: 0, hex: '001b', message: { errorCode: 27 } },
      { error: expect.stringContaining('this is not JSON') },
      { error: 'the line is not a JSON object' },
      { name: 'HeartbeatResponse', version: 0, error: 'hex is missing' },
      {
        name: 'HeartbeatResponse',
        version: 7,
        hex: '',
        error: 'HeartbeatResponse does not support version 7, only 0 to 4',
      },
    ])
  })

  test.each([
    [
      1,
      ['decode', 'HeartbeatResponse', '0', '00'],
      'HeartbeatResponse v0 errorCode: expected 2 bytes, but only 1 remain (at byte 0)',
    ],
    [1, ['decode', 'HeartbeatResponse', 'x', '00'], 'version x is not a whole number'],
    [1, ['encode', 'HeartbeatResponse', '0', '{}'], 'errorCode: missing'],
    [
      2,
      ['decode', 'HeartbeatResponse'],
      'decode requires NAME VERSION HEX, or --jsonl; see npx loggerhead decode --help',
    ],
    [2, ['encode', '--jsonl', 'X'], '--jsonl reads standard input and takes no arguments'],
  ])('exits with %i for %j', (status, args, line) => {
    expect(run(args)).toMatchObject({ status, stdout: '', stderr: `loggerhead: ${line}\n` })
  })
})
