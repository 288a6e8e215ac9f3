/** Uses up all epochs of a producer id, which takes 32,766 requests. */
import { suite } from '../support/scenario.ts'
import { onStage, protocols, type RawProducer, settledEnd } from './raw-producer.ts'

const EPOCH_MAX = 32_766

/** Registers a producer until it has the epoch `epoch`. */
async function reach(producer: RawProducer, epoch: number): Promise<void> {
  while (producer.producerEpoch < epoch) await producer.init()
}

suite('epochs of a producer', scenario => {
  for (const [protocol, versions] of Object.entries(protocols)) {
    scenario(
      `are followed by another producer id, in the ${protocol} protocol`,
      fixture =>
        onStage(fixture, async ({ client, topic, producer }) => {
          const one = producer({ versions })
          const steps: unknown[] = [await one.init()]
          const first = one.producerId
          const note = (...answers: string[]) =>
            steps.push([...answers, one.producerEpoch, one.producerId === first])
          await reach(one, EPOCH_MAX - 1)
          for (let round = 0; round < 3; round++) {
            if (protocol === 'old') await one.add(topic)
            note(await one.write(topic, 'a'), await one.commit())
            await settledEnd(client, topic)
          }
          if (one.producerId === first) await reach(one, EPOCH_MAX)
          note(await one.init({ isKnown: true }))
          note(await one.init())
          return steps
        }),
      { timeoutMs: 600_000 },
    )
  }
})
