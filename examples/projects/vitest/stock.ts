// Counts the deliveries of each item, with a consumer of @platformatic/kafka.
import { Consumer, stringDeserializers } from '@platformatic/kafka'

export async function watchStock(topic: string, groupId: string) {
  const bootstrapBrokers = process.env.KAFKA_BROKERS!.split(',')
  const consumer = new Consumer({
    clientId: 'stock',
    groupId,
    bootstrapBrokers,
    deserializers: stringDeserializers,
    maxWaitTime: 100,
  })
  const deliveries = await consumer.consume({ topics: [topic], mode: 'committed', autocommit: false })
  const counts: Record<string, number> = {}
  const counting = deliveries.forEach(async ({ key, value, commit }) => {
    counts[key] = (counts[key] ?? 0) + Number(value)
    await commit()
  })
  const close = async () => {
    await deliveries.close()
    await counting
    await consumer.close()
  }
  return { counts, [Symbol.asyncDispose]: close }
}
