import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { CheckPipeline } from './check-pipeline.ts'

test.each([
  [1, 1],
  [3, 3],
  [1_000, 257],
])(
  'a stream with %i subjects has at most %i checks at once, and keeps its order',
  async (subjects, atOnce) => {
    const requests = Array.from({ length: 600 }, (_, index) => index)
    let [running, runningMax] = [0, 0]
    const check = async (request: number) => {
      runningMax = Math.max(runningMax, ++running)
      await nextTurn()
      running--
      return request
    }
    const pipeline = new CheckPipeline((request: number) => request % subjects)
    expect(await Array.fromAsync(pipeline.run(ReadableStream.from(requests), check))).toEqual(requests)
    expect(runningMax).toBe(atOnce)
  },
)
