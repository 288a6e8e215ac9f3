/**
 * Sends the requests of transactions in the old and in the new protocol (KIP-890), also in a wrong order,
 * twice, too late, and as producers that were replaced.
 */
import { errorName } from '../../src/protocol/errors.ts'
import { AddOffsetsToTxn } from '../../src/protocol/messages/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../src/protocol/messages/add-partitions-to-txn.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { suite } from '../support/scenario.ts'
import {
  createTopic,
  endsOf,
  fetched,
  onStage,
  protocols,
  type RawProducer,
  settledEnd,
  type Versions,
} from './raw-producer.ts'

/** Adds a topic to the transaction if the protocol requires that, and writes a record. */
async function write(producer: RawProducer, topic: string, value: string): Promise<string[]> {
  const isOld = producer.versions.endTxn < 5
  return [...(isOld ? [await producer.add(topic)] : []), await producer.write(topic, value)]
}

/** Returns the versions of a protocol, but the one of an API is another. */
const withVersion = (api: keyof Versions, version: number): Versions => ({ ...protocols.old, [api]: version })

const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index)

suite('raw transactions', scenario => {
  for (const [protocol, versions] of Object.entries(protocols)) {
    const title = (text: string) => `${text}, in the ${protocol} protocol`

    scenario(title('commits and aborts'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const one = producer({ versions })
        const steps = [await one.init(), one.producerEpoch]
        const duringTransaction = []
        for (const isCommit of [true, false, true]) {
          steps.push(...(await write(one, topic, 'a')), ...(await write(one, topic, 'b')))
          duringTransaction.push(await endsOf(client, topic), await fetched(client, topic, true))
          steps.push(await one.end(isCommit), one.producerEpoch)
          await settledEnd(client, topic)
        }
        const after = [await fetched(client, topic, true), await fetched(client, topic, false)]
        return { steps, duringTransaction, after }
      }),
    )

    scenario(title('ends transactions twice, late, and when there is none'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const one = producer({ versions })
        await one.init()
        const steps: unknown[] = ['commit nothing', await one.commit(), one.producerEpoch]
        steps.push('abort nothing', await one.abort(), one.producerEpoch)
        for (const isCommit of [true, false]) {
          await write(one, topic, 'a')
          const twin = one.copy()
          const opposite = one.copy()
          steps.push(isCommit ? 'commit' : 'abort', await one.end(isCommit), one.producerEpoch)
          steps.push('again', await twin.end(isCommit), twin.producerEpoch)
          steps.push('the opposite', await opposite.end(!isCommit), opposite.producerEpoch)
          const late = opposite.copy()
          await write(one, topic, 'b')
          steps.push('late', await late.end(isCommit), late.producerEpoch)
          steps.push('in time', await one.commit(), one.producerEpoch)
        }
        return { steps, end: await settledEnd(client, topic) }
      }),
    )

    scenario(title('fences the producer before'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const zombie = producer({ versions })
        await zombie.init()
        await write(zombie, topic, 'a')
        const next = producer({ versions, id: zombie.id })
        const answers = {
          init: await next.init(),
          epochs: [zombie.producerEpoch, next.producerEpoch],
          isSameId: next.producerId === zombie.producerId,
          openTransaction: await settledEnd(client, topic),
          add: await zombie.add(topic),
          write: await zombie.write(topic, 'b'),
          addOffsets: await zombie.addOffsets('group'),
          commitOffset: await zombie.commitOffset({ group: 'group' }, topic, 1),
          commit: await zombie.commit(),
          abort: await zombie.abort(),
          init2: await zombie.copy().init({ isKnown: true }),
          next: [...(await write(next, topic, 'c')), await next.commit(), next.producerEpoch],
        }
        await settledEnd(client, topic)
        return { ...answers, log: await fetched(client, topic, true) }
      }),
    )

    scenario(title('continues after an error with the next epoch'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const one = producer({ versions })
        await one.init()
        await write(one, topic, 'a')
        const twin = one.copy()
        const steps = [await one.init({ isKnown: true }), one.producerEpoch]
        steps.push('sent again', await twin.init({ isKnown: true }), twin.producerEpoch)
        steps.push(...(await write(one, topic, 'b')), await one.commit(), one.producerEpoch)
        await settledEnd(client, topic)
        return { steps, log: await fetched(client, topic, true) }
      }),
    )

    scenario(title('writes without adding the partition'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const one = producer({ versions })
        await one.init()
        const steps = [await one.write(topic, 'a'), await one.abort(), one.producerEpoch]
        return { steps, end: await settledEnd(client, topic) }
      }),
    )

    scenario(title('aborts after the timeout'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const slow = producer({ versions, timeoutMs: 1_000 })
        await slow.init()
        await write(slow, topic, 'a')
        const end = await settledEnd(client, topic)
        const late = slow.copy()
        return {
          end,
          write: await slow.copy().write(topic, 'b'),
          add: await slow.copy().add(topic),
          commit: await late.commit(),
          abort: await slow.copy().abort(),
          continues: [await slow.init({ isKnown: true }), slow.producerEpoch],
          startsAgain: [await slow.init(), slow.producerEpoch],
          log: await fetched(client, topic, true),
        }
      }),
    )

    scenario(title('writes to a topic that is deleted'), fixture =>
      onStage(fixture, async ({ client, topic, producer }) => {
        const gone = fixture.name('gone')
        await createTopic(fixture, gone)
        const one = producer({ versions })
        await one.init()
        const steps = [...(await write(one, topic, 'a')), ...(await write(one, gone, 'a'))]
        await client.request(DeleteTopics, 5, { topicNames: [gone], timeoutMs: 30_000 })
        steps.push('deleted', await one.commit(), `${one.producerEpoch}`)
        const end = await settledEnd(client, topic)
        steps.push('next', ...(await write(one, topic, 'b')), await one.commit())
        steps.push('unknown topic', await one.add('no-such-topic'))
        return { steps, end }
      }),
    )
  }

  scenario('refuses invalid registrations', fixture =>
    onStage(fixture, async ({ client, producer }) => {
      const one = producer()
      const answers: Record<string, unknown> = {}
      for (const timeoutMs of [-1, 0, 1, 900_000, 900_001]) answers[timeoutMs] = await one.init({ timeoutMs })
      const known = { transactionTimeoutMs: 60_000, producerId: 4_000, producerEpoch: 0 }
      for (const version of range(0, 5)) {
        const ask = async (body: {
          transactionalId: string
          producerId?: number
          producerEpoch?: number
        }) => {
          const { errorCode } = await client.request(InitProducerId, version, {
            transactionTimeoutMs: 60_000,
            ...body,
          })
          return errorName(errorCode)
        }
        answers[`v${version}`] = {
          empty: await ask({ transactionalId: '' }),
          ...(version >= 3 && {
            foreign: await ask({ ...known, transactionalId: one.id }),
            newId: await ask({ ...known, transactionalId: `${one.id}-new-${version}` }),
          }),
        }
      }
      return answers
    }),
  )

  scenario('names errors as each version of a request knows them', fixture =>
    onStage(fixture, async ({ topic, producer }) => {
      const zombie = producer({ versions: protocols.old })
      await zombie.init()
      const present = producer({ versions: protocols.old, id: zombie.id })
      await present.init()
      await present.add(topic)
      const foreign = zombie.copy()
      foreign.producerId += 1_000_000
      const unknown = producer({ versions: protocols.old })
      unknown.producerId = 5_000_000
      unknown.producerEpoch = 0
      const answers: Record<string, unknown> = {}
      const ask = async (
        api: keyof Versions,
        [first, last]: readonly [number, number],
        use: (producer: RawProducer) => Promise<string>,
      ) => {
        for (const version of range(first, last)) {
          const versions = withVersion(api, version)
          answers[`${api} v${version}`] = {
            zombie: await use(zombie.copy(versions)),
            foreign: await use(foreign.copy(versions)),
            unknown: await use(unknown.copy(versions)),
          }
        }
      }
      await ask('addPartitions', [AddPartitionsToTxn.versions[0], 3], one => one.add(topic))
      await ask('addOffsets', AddOffsetsToTxn.versions, one => one.addOffsets('group'))
      await ask('endTxn', EndTxn.versions, one => one.commit())
      await ask('produce', [Produce.versions[0], 12], one => one.write(topic, 'a'))
      await ask('initProducerId', [3, 5], one => one.init({ isKnown: true }))
      return answers
    }),
  )
})
