import { expect, test } from 'vitest'
import { findKafkaRelease } from './kafka-releases.ts'

test('a release has what the earlier ones have added, and nothing of the later ones', () => {
  const { apis, features } = findKafkaRelease('3.6')!
  expect(['Produce', 'Metadata', 'Fetch'].map(name => apis.get(name)![1])).toEqual([9, 12, 15])
  expect(apis.has('ConsumerGroupHeartbeat')).toBe(false)
  expect([...features]).toEqual([['metadata.version', 14]])
})

test('an API stays disabled until a release enables it', () => {
  const isDisabled = (name: string) => findKafkaRelease(name)!.disabled.has('ConsumerGroupHeartbeat')
  expect(['3.7', '3.9', '4.0', '4.1'].map(isDisabled)).toEqual([true, true, false, false])
})

test('a release without a patch number is its latest patch release', () => {
  const firstVersion = (name: string) => findKafkaRelease(name)!.apis.get('JoinGroup')![0]
  expect(['3.9.1', '4.0.0', '4.0.1', '4.0', '4.1.0'].map(firstVersion)).toEqual([0, 2, 0, 0, 0])
})
