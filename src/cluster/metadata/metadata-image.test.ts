import { expect, test } from 'vitest'
import { ConfigResourceCode, MetadataImage } from './metadata-image.ts'
import { newPartition } from './metadata-records.ts'

const { BROKER, CLIENT_METRICS } = ConfigResourceCode

function metadataWith(...configs: [type: number, name: string, value: Record<string, string> | null][]) {
  const metadata = new MetadataImage()
  for (const [resourceType, resourceName, value] of configs) {
    metadata.replay({
      type: 'config',
      resourceType,
      resourceName,
      value: value && new Map(Object.entries(value)),
    })
  }
  return metadata
}

test('names the resources of a type that have settings', () => {
  const metadata = metadataWith(
    [CLIENT_METRICS, 'slow', { 'interval.ms': '60000' }],
    [CLIENT_METRICS, 'fast', { 'interval.ms': '100' }],
    [BROKER, '', { 'message.max.bytes': '5' }],
  )
  expect([...metadata.resourcesOf(CLIENT_METRICS)]).toEqual(['slow', 'fast'])
  expect([...metadata.resourcesOf(BROKER)]).toEqual([''])
  expect([...metadata.resourcesOf(ConfigResourceCode.GROUP)]).toEqual([])
  expect(metadata.configsOf(CLIENT_METRICS, 'fast').get('interval.ms')).toBe('100')
})

test('forgets a resource when its last setting is removed', () => {
  const metadata = metadataWith(
    [CLIENT_METRICS, 'one', { metrics: '' }],
    [CLIENT_METRICS, 'two', { metrics: '' }],
    [CLIENT_METRICS, 'one', {}],
    [CLIENT_METRICS, 'two', null],
  )
  expect([...metadata.resourcesOf(CLIENT_METRICS)]).toEqual([])
  expect(metadata.configsOf(CLIENT_METRICS, 'one').size).toBe(0)
})

test('equal partitions share one object, and states that nothing uses do not pile up', () => {
  const metadata = new MetadataImage()
  const create = (name: string, nodeId = 1) => {
    const partitions = [newPartition([{ nodeId, directoryId: 'a' }])]
    metadata.replay({ type: 'topic', topicId: name, value: { name, partitions } })
    return metadata.findTopic(name)!.partitions[0]
  }
  const first = create('one')
  expect(create('two')).toBe(first)
  for (const topicId of ['one', 'two']) metadata.replay({ type: 'topic', topicId, value: null })
  for (let nodeId = 2; nodeId < 200; nodeId++) create('changing', nodeId)
  expect(create('three')).not.toBe(first)
})
