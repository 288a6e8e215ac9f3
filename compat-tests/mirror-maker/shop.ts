/**
 * Runs the applications that move between the clusters: a transactional producer of the topic `orders`, and
 * the group `billing` with two members.
 *
 * Each transaction writes its number to all partitions. Every fourth one is aborted. So every partition must
 * have the same list of numbers, and the offsets of the copies differ from the originals.
 */

import { sleep } from '../../test/support/harness/process.ts'
import { connectClient } from '../kafkajs/client.ts'

export const topic = 'orders'
export const groupId = 'billing'
export const partitions = [0, 1, 2]

/** Stops an application, and rejects if it has failed. */
export type Stop = () => Promise<unknown>

export class Shop {
  /** The numbers of the committed transactions, in their order. */
  readonly committed: number[] = []
  /** The numbers that the group has read from each partition, with all repeats. */
  readonly billed: number[][] = partitions.map(() => [])
  #next = 0

  /** Starts the producer. Its last transaction is always a committed one. */
  async startProducer(bootstrap: string): Promise<Stop> {
    const producer = connectClient(bootstrap).producer({ transactionalId: 'shop', maxInFlightRequests: 1 })
    await producer.connect()
    let isStopping = false
    const produce = async () => {
      for (let isAborted = false; isAborted || !isStopping; await sleep(50)) {
        const number = this.#next++
        isAborted = number % 4 === 3
        const transaction = await producer.transaction()
        await transaction.send({
          topic,
          messages: partitions.map(partition => ({ partition, value: `${number}` })),
        })
        await (isAborted ? transaction.abort() : transaction.commit())
        if (!isAborted) this.committed.push(number)
      }
    }
    const ended = produce().finally(() => producer.disconnect())
    return () => {
      isStopping = true
      return ended
    }
  }

  async startGroup(bootstrap: string): Promise<Stop> {
    const join = async () => {
      const consumer = connectClient(bootstrap).consumer({
        groupId,
        maxWaitTimeInMs: 100,
        heartbeatInterval: 500,
      })
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ partition, message }) =>
          void this.billed[partition]!.push(Number(`${message.value}`)),
      })
      return consumer
    }
    const members = await Promise.all([join(), join()])
    return () => Promise.all(members.map(member => member.disconnect()))
  }
}
