/** @module-tag system */
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { NodeThread } from './node-thread.ts'

const server = new URL('../task-server.ts', import.meta.url)
const TASKS = `[
  { name: 'where', run: async () => 'in a thread' },
  { name: 'crash', run: async () => process.exit(1) },
  { name: 'wait', run: () => new Promise(() => {}) },
]`
const task = (name: string) => ({ name, run: async () => 'on the event loop' })

function threadWith(text = `import { serveTasks } from '${server}'; serveTasks(${TASKS})`): NodeThread {
  const thread = new NodeThread(new URL(`data:text/javascript,${encodeURIComponent(text)}`))
  onTestFinished(() => thread.close())
  return thread
}

test('a task that ends its thread fails, and the next one gets a new thread', async () => {
  const thread = threadWith()
  await expect(thread.run(task('crash'), null)).rejects.toMatchObject({ name: 'ThreadLostError' })
  expect(await thread.run(task('where'), null)).toBe('in a thread')
})

test('a thread that dies while it is idle fails no task', async () => {
  const thread = threadWith()
  const [[worker]] = await Promise.all([once(process, 'worker'), thread.run(task('where'), null)])
  await worker.terminate()
  expect(await thread.run(task('where'), null)).toBe('in a thread')
})

test('tasks run on the event loop if the program of the thread cannot be loaded', async () => {
  const thread = threadWith(`import 'no-such-library'`)
  expect([await thread.run(task('where'), null), await thread.run(task('where'), null)]).toEqual([
    'on the event loop',
    'on the event loop',
  ])
})

test('closing a thread ends its tasks, and refuses later ones', async () => {
  const thread = threadWith()
  const waiting = thread.run(task('wait'), null)
  thread.close()
  await expect(waiting).rejects.toMatchObject({ name: 'ThreadLostError' })
  await expect(thread.run(task('where'), null)).rejects.toMatchObject({ name: 'ThreadLostError' })
})
