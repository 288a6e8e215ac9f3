/**
 * Measures how long a record takes from its producer to a consumer that waits at the end of the log. The
 * producer sends at fixed times, and a latency begins when its record was due.
 */

import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { recordBatch } from '../../test/support/clients/wire.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { connectTo, LATEST, type Topic } from './topics.ts'

const INTERVAL_MS = 2

/** Returns the p99 of the latencies in milliseconds while `work` runs. */
export async function tailLatency(topic: Topic, work: () => Promise<unknown>): Promise<number> {
  const [producer, consumer] = await Promise.all([connectTo(topic.broker), connectTo(topic.broker)])
  const first = await topic.offsetAt(LATEST)
  const records = recordBatch([{ value: Buffer.alloc(100) }])
  const topicData = [{ name: topic.name, partitionData: [{ index: 0, records }] }]
  const latencies: number[] = []
  const began = performance.now()
  const dueAt = (index: number) => began + index * INTERVAL_MS
  let sent = 0
  let isWorking = true
  const send = async () => {
    for (; isWorking; await sleep(1))
      for (; dueAt(sent) <= performance.now(); sent++)
        producer.tell(Produce, 11, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData })
  }
  const receive = async () => {
    while (isWorking || latencies.length < sent) {
      const partitions = [{ partition: 0, fetchOffset: first + latencies.length, partitionMaxBytes: 1 << 20 }]
      const request = { maxWaitMs: 100, minBytes: 1, topics: [{ topic: topic.name, partitions }] }
      const fetched = (await consumer.request(Fetch, 12, request)).responses[0]!.partitions[0]!
      if (fetched.errorCode !== 0) throw new Error(`Fetch responds with error ${fetched.errorCode}`)
      const count = Math.floor((fetched.records?.length ?? 0) / records.length)
      for (let index = 0; index < count; index++) latencies.push(performance.now() - dueAt(latencies.length))
    }
  }
  const working = work().finally(() => {
    isWorking = false
  })
  await Promise.all([working, send(), receive()]).finally(() =>
    Promise.all([producer.close(), consumer.close()]),
  )
  return latencies.sort((a, b) => a - b)[Math.floor(0.99 * (latencies.length - 1))]!
}
