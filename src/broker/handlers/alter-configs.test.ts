import { expect, test } from 'vitest'
import { brief } from '../../../test/support/clients/config-client.ts'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { createTopic, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'

const { TOPIC, BROKER, BROKER_LOGGER } = ConfigResourceCode

async function replace(
  client: RawClient,
  resourceType: number,
  resourceName: string,
  configs: readonly (readonly [string, string | null])[],
  { validateOnly = false, version = 2 } = {},
): Promise<[number, string | null]> {
  const { responses } = await client.request(AlterConfigs, version, {
    resources: [{ resourceType, resourceName, configs: configs.map(([name, value]) => ({ name, value })) }],
    validateOnly,
  })
  return [responses[0]!.errorCode, responses[0]!.errorMessage]
}

test.each([0, 1, 2])('version %i replaces all settings of a resource', async version => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'events', { configs: { 'retention.ms': '1000', 'segment.ms': '5' } })
  const events = { type: TOPIC, name: 'events' }
  const wanted = [['segment.ms', '9']] as const
  expect(await replace(client, TOPIC, 'events', wanted, { version, validateOnly: true })).toEqual([0, null])
  expect((await brief(client, events, 'segment.ms'))?.[0]).toBe('5')
  expect(await replace(client, TOPIC, 'events', wanted, { version })).toEqual([0, null])
  expect((await brief(client, events, 'segment.ms'))?.[0]).toBe('9')
  expect((await brief(client, events, 'retention.ms'))?.[1]).toBe(5)
  expect(await replace(client, TOPIC, 'events', [], { version })).toEqual([0, null])
  expect((await brief(client, events, 'segment.ms'))?.[1]).toBe(5)
})

test('replaces the settings of a broker', async () => {
  const { client } = await startLiveBroker()
  const one = { type: BROKER, name: '1' }
  await replace(client, BROKER, '1', [['message.max.bytes', '5000']])
  expect(await replace(client, BROKER, '1', [['log.segment.bytes', '2000000']])).toEqual([0, null])
  expect((await brief(client, one, 'message.max.bytes'))?.[1]).toBe(5)
  expect((await brief(client, one, 'log.segment.bytes'))?.[1]).toBe(2)
})

const refusals: [string, number, string, [string, string | null][], number, string][] = [
  [
    'a null value',
    TOPIC,
    'events',
    [['retention.ms', null]],
    ErrorCode.INVALID_REQUEST,
    'Null value not supported for : retention.ms',
  ],
  [
    'a repeated name',
    TOPIC,
    'events',
    [
      ['segment.ms', '1'],
      ['segment.ms', '2'],
    ],
    ErrorCode.INVALID_REQUEST,
    'Error due to duplicate config keys',
  ],
  [
    'an invalid value',
    TOPIC,
    'events',
    [['segment.ms', 'x']],
    ErrorCode.INVALID_CONFIG,
    'Invalid value x for configuration segment.ms',
  ],
  ['loggers', BROKER_LOGGER, '1', [['root', 'INFO']], ErrorCode.INVALID_REQUEST, 'Unknown resource type 8'],
  [
    'a read-only setting',
    BROKER,
    '',
    [['node.id', '3']],
    ErrorCode.INVALID_REQUEST,
    'Cannot update these configs dynamically: [node.id]',
  ],
]

test('refuses invalid changes with Kafka’s error code', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'events')
  for (const [what, type, name, configs, code, message] of refusals) {
    const answer = await replace(client, type, name, configs)
    expect([what, ...answer]).toEqual([what, code, expect.stringContaining(message)])
  }
})

test('returns an error for each occurrence of a repeated resource', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'events')
  const resource = { resourceType: TOPIC, resourceName: 'events', configs: [] }
  const { responses } = await client.request(AlterConfigs, 2, {
    resources: [resource, resource],
    validateOnly: false,
  })
  expect(responses.map(({ errorCode }) => errorCode)).toEqual([42, 42])
})
