// Keeps a list of all payments, with the callback API of Confluent's client.
import confluent from '@confluentinc/kafka-javascript'

export function startAudit(brokers) {
  const payments = []
  const consumer = new confluent.KafkaConsumer({
    'bootstrap.servers': brokers,
    'group.id': 'audit',
    'enable.auto.commit': false,
  })
  consumer.on('ready', () => consumer.subscribe(['payments']).consume())
  consumer.on('data', message => {
    payments.push(JSON.parse(message.value))
    // This call blocks the thread until the broker has answered.
    consumer.commitMessageSync(message)
  })
  consumer.connect()
  return { payments, stop: () => new Promise(resolve => consumer.disconnect(resolve)) }
}
