// Answers each order with an invoice, with @platformatic/kafka.
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

/** Starts the service, and returns a function that stops it. */
export async function startBilling(bootstrapBrokers) {
  const client = { clientId: 'billing', bootstrapBrokers }
  const producer = new Producer({ ...client, serializers: stringSerializers })
  const consumer = new Consumer({
    ...client,
    groupId: 'billing',
    deserializers: stringDeserializers,
    maxWaitTime: 100,
  })
  const orders = await consumer.consume({ topics: ['orders'], mode: 'committed', autocommit: false })

  const billing = orders.forEach(async order => {
    const { price, quantity } = JSON.parse(order.value)
    const invoice = { topic: 'invoices', key: order.key, value: JSON.stringify({ total: price * quantity }) }
    await producer.send({ messages: [invoice] })
    await order.commit()
  })

  return async () => {
    await orders.close()
    await billing
    await Promise.all([consumer.close(), producer.close()])
  }
}
