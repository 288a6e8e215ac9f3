/** Writes numbered CloudEvents to a topic with Kafka's protocol, so that both sides get them the same way. */

import { buildBatch } from '../../src/protocol/record.ts'
import { produce } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import { sleep } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'

/** A byte that each event has once, before its number, and that nothing else in a stream or a request has. */
export const MARK = '^'
const BATCH_RECORDS = 1_000
const PATIENCE_MS = 60_000

/** Returns a record with 100 bytes of JSON, in the binary mode of CloudEvents. */
function recordOf(number: number) {
  const headers = {
    ce_specversion: '1.0',
    ce_id: `${number}`,
    ce_source: '/bench',
    ce_type: 'order.placed',
    'content-type': 'application/json',
  }
  return {
    timestamp: Date.now(),
    key: null,
    value: Buffer.from(`{"text":"${`${MARK}${number} `.padEnd(89, 'x')}"}`),
    headers: Object.entries(headers).map(([key, value]) => ({
      key: Buffer.from(key),
      value: Buffer.from(value),
    })),
  }
}

/** Writes the events 0 to `count` − 1, at once or at a rate. Returns when each of them was sent. */
export async function writeEvents(broker: Broker, topic: string, count: number, perSecond?: number) {
  const connection = await Connection.open('127.0.0.1', broker.nodes[0]!.place.port)
  const sentAt: number[] = []
  const write = async (records: number) => {
    const batch = buildBatch(
      Array.from({ length: records }, () => recordOf(sentAt.push(performance.now()) - 1)),
    )
    return (await produce(connection, { topic, partition: 0 }, batch)).errorCode
  }
  const errorCodes: (number | Promise<number>)[] = []
  for (const began = performance.now(); sentAt.length < count;) {
    if (!perSecond) errorCodes.push(await write(Math.min(BATCH_RECORDS, count - sentAt.length)))
    else if (performance.now() - began >= (sentAt.length * 1_000) / perSecond) errorCodes.push(write(1))
    else await sleep(1)
  }
  const errorCode = (await Promise.all(errorCodes)).find(Boolean)
  connection.close()
  if (errorCode) throw new Error(`void: producing to ${topic} failed with the error code ${errorCode}`)
  return sentAt
}

/** The times at which events have arrived, by their numbers. A repeated event does not count. */
export class Arrivals {
  readonly #times = new Map<number, number>()
  readonly #expected: number
  readonly #all = Promise.withResolvers<void>()

  constructor(expected: number) {
    this.#expected = expected
  }

  note(number: number): void {
    if (!this.#times.has(number)) this.#times.set(number, performance.now())
    if (this.#times.size === this.#expected) this.#all.resolve()
  }

  /** Waits for all events, and returns their rate and the p99 of their latencies. */
  async measure(sentAt: readonly number[]): Promise<{ perSecond: number; p99Ms: number }> {
    const giveUp = () =>
      this.#all.reject(new Error(`void: ${this.#times.size} of ${this.#expected} events have come`))
    const timer = setTimeout(giveUp, PATIENCE_MS)
    await this.#all.promise.finally(() => clearTimeout(timer))
    const latencies = [...this.#times].map(([number, at]) => at - sentAt[number]!).sort((a, b) => a - b)
    const ms = [...this.#times.values()].at(-1)! - sentAt[0]!
    return {
      perSecond: (this.#expected * 1_000) / ms,
      p99Ms: latencies[Math.ceil(0.99 * latencies.length) - 1]!,
    }
  }
}
