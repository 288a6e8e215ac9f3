// Tests both APIs of Confluent's client, with `node --test`.
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { KafkaJS } from '@confluentinc/kafka-javascript'
import { createBroker } from 'loggerhead'
import { startAudit } from './audit.js'

// A broker in the thread of the test could never answer `commitMessageSync`.
const broker = await createBroker({ thread: true, topics: ['payments'] })
beforeEach(() => broker.reset())
after(() => broker.close())

test('the audit commits each payment', async t => {
  const audit = startAudit(broker.address)
  t.after(audit.stop)
  await broker.waitForGroup('audit')

  await broker.produce('payments', [{ value: { amount: 5 } }, { value: { amount: 7 } }])

  await broker.waitForNoLag('audit')
  assert.deepEqual(audit.payments, [{ amount: 5 }, { amount: 7 }])
})

test('a producer of the promise API writes a payment', async t => {
  const kafkaJS = { brokers: [broker.address], logLevel: KafkaJS.logLevel.ERROR }
  const producer = new KafkaJS.Kafka({ kafkaJS }).producer()
  await producer.connect()
  t.after(() => producer.disconnect())

  await producer.send({ topic: 'payments', messages: [{ key: 'p-1', value: '{"amount":9}' }] })

  const payment = await broker.waitForRecord('payments', ({ key }) => key === 'p-1', { as: 'json' })
  assert.deepEqual(payment.value, { amount: 9 })
})
