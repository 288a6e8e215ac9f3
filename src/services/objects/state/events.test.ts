import { expect, test } from 'vitest'
import { MemoryBucket } from '../../../../test/support/fakes/memory-bucket.ts'

test('a full backlog refuses only changes with an event, until events are delivered', async () => {
  const bucket = new MemoryBucket()
  const rule = { id: '1', kind: 'Queue', topic: 't', events: ['ObjectRemoved:*'], prefix: 'a' } as const
  const value = { rules: [rule], principal: { user: 'ann', host: '' } }
  const addMarker = (key: string) => bucket.write('deleteObject', { key, cause: { user: 'ann' } })
  await bucket.write('configure', { kind: 'versioning', value: 'Enabled' })
  await bucket.write('configure', { kind: 'notifications', value })
  bucket.set('sbacklog', Buffer.from('{"count":99999,"last":0}'))
  await addMarker('a')
  await expect(addMarker('a')).rejects.toMatchObject({ code: 'SlowDown' })
  await addMarker('b')
  const { events, last } = await bucket.read('listEvents', { max: 9 })
  expect(events).toMatchObject([{ key: 'a', name: 'ObjectRemoved:DeleteMarkerCreated', sequence: last }])
  await bucket.write('settleEvents', { topic: 't', sequences: [last] })
  await bucket.write('settleEvents', { topic: 't', sequences: [last] })
  await addMarker('a')
  await expect(addMarker('a')).rejects.toMatchObject({ code: 'SlowDown' })
})
