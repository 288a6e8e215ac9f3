import { expect, test } from 'vitest'
import { forEachConcurrently, KeyedSemaphore, Semaphore } from './semaphore.ts'

test('processes all items, with no more at a time than the limit', async () => {
  let running = 0
  let most = 0
  const seen: number[] = []
  await forEachConcurrently(3, Array.from({ length: 20 }, (_, i) => i).values(), async item => {
    most = Math.max(most, ++running)
    await undefined
    seen.push(item)
    running--
  })
  expect(seen.sort((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, i) => i))
  expect(most).toBe(3)
})

test('starts nothing after a failure, and rejects when the running calls have finished', async () => {
  const ended: number[] = []
  const failing = forEachConcurrently(2, [1, 2, 3, 4], async item => {
    if (item === 2) throw new Error('no')
    for (let turn = 0; turn < 10; turn++) await undefined
    ended.push(item)
  })
  await expect(failing).rejects.toThrow('no')
  expect(ended).toEqual([1])
})

test('resolves at once without items', async () => {
  await forEachConcurrently(2, [], async () => {
    throw new Error('never called')
  })
})

test('runs waiting tasks in order of arrival, even after a failed one', async () => {
  const semaphore = new Semaphore(2)
  const log: string[] = []
  const work = (name: string) =>
    semaphore.run(async () => {
      log.push(`${name} begins`)
      await new Promise(resolve => setImmediate(resolve))
      log.push(`${name} ends`)
      if (name === 'a') throw new Error(name)
      return name
    })
  const results = await Promise.allSettled(['a', 'b', 'c', 'd'].map(work))
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled', 'fulfilled'])
  expect(log.filter(line => line.endsWith('begins'))).toEqual([
    'a begins',
    'b begins',
    'c begins',
    'd begins',
  ])
  expect(log.indexOf('c begins')).toBeGreaterThan(log.indexOf('a ends'))
})

test('a task waits only for those with its key, also if they fail', async () => {
  const semaphore = new KeyedSemaphore<string>(1)
  const begun: string[] = []
  const first = Promise.withResolvers<void>()
  const tasks = [
    semaphore.run('a', () => first.promise),
    ...['a', 'b'].map(key => semaphore.run(key, async () => void begun.push(key))),
  ]
  expect(begun).toEqual(['b'])
  first.reject(new Error('broken'))
  await Promise.allSettled(tasks)
  expect(begun).toEqual(['b', 'a'])
})

test('a task without any bytes may outlast the others of its key', async () => {
  const semaphore = new KeyedSemaphore<string>(100)
  const slow = Promise.withResolvers<string>()
  const empty = semaphore.run('a', () => slow.promise, 0)
  await Promise.all([0, 10].map(bytes => semaphore.run('a', async () => {}, bytes)))
  slow.resolve('done')
  expect(await empty).toBe('done')
})
