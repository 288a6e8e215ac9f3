import { expect, test } from 'vitest'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { BodyLimiter } from './body-limiter.ts'

test('large requests take turns, and one that finds too many waiting is told to try again', async () => {
  const requests = new BodyLimiter(new NodeClock())
  const entered: string[] = []
  const enter = (name: string) => requests.enter(30 << 20).finally(() => entered.push(name))
  const [first, second] = [enter('first'), enter('second')]
  await expect(requests.enter(30 << 20)).rejects.toMatchObject({ status: 503 })
  const leave = await first
  await new Promise(setImmediate)
  expect(entered).toEqual(['first'])
  leave()
  const third = enter('third')
  ;(await second)()
  await third
  expect(entered).toEqual(['first', 'second', 'third'])
})
