// Publishes orders with kafkajs. It finds the brokers in the environment, as it does in production.
const { Kafka, logLevel } = require('kafkajs')

const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })

exports.placeOrder = async order => {
  const producer = kafka.producer()
  await producer.connect()
  try {
    await producer.send({ topic: 'orders', messages: [{ key: order.id, value: JSON.stringify(order) }] })
  } finally {
    await producer.disconnect()
  }
}
