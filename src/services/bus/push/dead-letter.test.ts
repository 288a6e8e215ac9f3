/** @module-tag system */
import { expect, test } from 'vitest'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { PushFixture } from '../../../../test/support/fixtures/push-fixture.ts'
import { Producer } from '../../../client/producer.ts'

test.for([995, 2_500])('a dead letter keeps all %i headers, also after a retry and a redrive', count =>
  PushFixture.play(async fixture => {
    const { cluster } = fixture
    fixture.respond = () => 500
    await fixture.put({ format: 'structured', retry: ['1s'] })
    const names = Array.from({ length: count }, (_, index) => (index === 0 ? 'ce_first' : `h${index}`))
    const headers = names.map(key => ({ key, value: 'x' }))
    await cluster.client.requireTopic('orders')
    const producer = new Producer(cluster.client)
    await producer.send('orders', { key: null, value: null, headers, timestamp: 0, partition: 0 })
    await producer.flush()
    await cluster.pause(4_000)
    await fixture.post('redrive', {})
    await cluster.pause(4_000)
    const letters = await storedRecords(cluster.client, 'dlq.billing')
    const kept = letters.map(one => Object.keys(one.headers).filter(name => !name.startsWith('__dlq.')))
    expect(kept).toEqual([names, names])
    expect(fixture.bodies).toEqual(Array(4).fill(fixture.bodies[0]))
  }),
)
