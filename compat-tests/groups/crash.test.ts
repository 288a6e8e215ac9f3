/**
 * Tests with each client what happens if a consumer crashes. Two members of a group read a topic while a
 * producer writes to it. One member is killed, and the other one takes over its partitions. Then a new member
 * joins. The members must read every record. They may read a record twice only if its offset was not
 * committed.
 */
import { expect } from 'vitest'
import { committedOffset } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars } from '../../test/support/harness/kafka-jars.ts'
import { launchLines, sleep, until } from '../../test/support/harness/process.ts'
import { connectClient, createTopic, withProducer } from '../kafkajs/client.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { type Client, clients, type Sighting } from './members.ts'

const partitions = 4

/**
 * Collects the values that the members have read. Also collects the partition and offset of each record that
 * was read again after its offset had been committed.
 */
class Witness {
  readonly #seen = new Set<string>()
  readonly #values = new Set<string>()
  #committed = new Map<number, number>()
  readonly wrongRepeats: string[] = []

  note({ partition, offset, value }: Sighting, isBeforeTheChange: boolean): void {
    const place = `${partition}:${offset}`
    const isCommitted = offset < (this.#committed.get(partition) ?? 0)
    if (this.#seen.has(place) && isCommitted && !isBeforeTheChange) this.wrongRepeats.push(place)
    this.#seen.add(place)
    this.#values.add(value)
  }

  get count(): number {
    return this.#values.size
  }

  /**
   * Sets the committed offset of each partition. After this call, it is an error if a record before that
   * offset is read again.
   */
  committed(offsets: Map<number, number>): void {
    this.#committed = offsets
  }
}

async function committedOffsets({ host, port }: Endpoint, group: string, topic: string) {
  const connection = await Connection.open(host, port)
  const offsets = new Map<number, number>()
  for (let partition = 0; partition < partitions; partition++) {
    const { offset } = await committedOffset(connection, group, { topic, partition })
    offsets.set(partition, Math.max(0, offset))
  }
  connection.close()
  return offsets
}

interface Member {
  process: { kill(signal: NodeJS.Signals): void; ended: Promise<number> }
  state: { isKilled: boolean; seen: number }
}

/**
 * Writes the values `v0`, `v1`, `v2` … to the partitions in turn, from the call of `start` until the call of
 * `stop`.
 */
class Writer {
  written = 0
  readonly #client: ReturnType<typeof connectClient>
  readonly #topic: string
  #isStopping = false
  #running: Promise<void> = Promise.resolve()

  constructor(client: ReturnType<typeof connectClient>, topic: string) {
    this.#client = client
    this.#topic = topic
  }

  start(): void {
    this.#isStopping = false
    this.#running = withProducer(this.#client, async producer => {
      while (!this.#isStopping) {
        const messages = Array.from({ length: partitions * 2 }, () => ({
          partition: this.written % partitions,
          value: `v${this.written++}`,
        }))
        await producer.send({ topic: this.#topic, messages })
        await sleep(20)
      }
    })
    this.#running.catch(() => {})
  }

  stop(): Promise<void> {
    this.#isStopping = true
    return this.#running
  }
}

async function crashAndReturn(fixture: Scene, client: Client): Promise<void> {
  await ensureKafkaJars()
  const [topic, group] = [fixture.name(), fixture.name('group')]
  const kafkajs = connectClient(fixture.bootstrap)
  await createTopic(kafkajs, topic, partitions)
  const witness = new Witness()
  const writer = new Writer(kafkajs, topic)
  const members: Member[] = []
  function join(): Member {
    const state = { isKilled: false, seen: 0 }
    const [command, args] = client.command(fixture, group, topic)
    const process = launchLines(command, args, '/dev/null', line => {
      const sighting = client.read(line)
      if (!sighting) return
      witness.note(sighting, state.isKilled)
      state.seen++
    })
    const member = { process, state }
    members.push(member)
    return member
  }
  try {
    writer.start()
    const first = join()
    const second = join()
    await until('both members to read', () => first.state.seen > 20 && second.state.seen > 20, 60_000)

    first.state.isKilled = true
    first.process.kill('SIGKILL')
    await first.process.ended
    witness.committed(await committedOffsets(fixture, group, topic))
    await sleep(1_000)
    await writer.stop()
    await until('the second member to read all', () => witness.count === writer.written, 40_000)

    witness.committed(await committedOffsets(fixture, group, topic))
    writer.start()
    const returned = join()
    await until('the member that came back to read', () => returned.state.seen > 20, 40_000)
    await writer.stop()
    await until('all records', () => witness.count === writer.written, 40_000)
    if (!client.repeats)
      expect(witness.wrongRepeats, 'records read again though they had been committed').toEqual([])
  } finally {
    await writer.stop().catch(() => {})
    for (const { process } of members) process.kill('SIGKILL')
  }
}

suite('groups', scenario => {
  for (const [name, client] of Object.entries(clients))
    scenario(
      `a crashed member of ${name} loses no record and repeats only uncommitted ones`,
      fixture => crashAndReturn(fixture, client),
      { timeoutMs: 150_000 },
    )
})
