import { expect, test } from 'vitest'
import { Scheduler } from './scheduler.ts'

test.each([10, 500])(
  'a request waits for one of %i expensive ones, and each of those ends its turn',
  async count => {
    let nowMs = 0
    const tasks: (() => void)[] = []
    const scheduler = new Scheduler({ mono: () => nowMs, soon: run => void tasks.push(run) }).requests
    const turns: string[][] = []
    const serve = async (flow: string, costMs: number) => {
      await scheduler.nextTurn(flow)
      nowMs += costMs
      turns.at(-1)!.push(flow)
    }
    for (let i = 0; i < count; i++) void serve('flood', 50)
    void serve('heartbeat', 0)
    while (tasks.length > 0) {
      turns.push([])
      for (const task of tasks.splice(0)) await task()
    }
    expect(turns.slice(0, 4)).toEqual([[], ['flood'], ['heartbeat', 'flood'], ['flood']])
    expect(turns).toHaveLength(1 + count)
  },
)

test('waiting requests leave out a turn that is already long, but never two in a row', async () => {
  let nowMs = 0
  const tasks: (() => void)[] = []
  const scheduler = new Scheduler({ mono: () => nowMs, soon: run => void tasks.push(run) }).requests
  const turns: number[] = []
  let turn = 0
  for (let i = 0; i < 3; i++)
    void scheduler.nextTurn('flow').then(() => {
      nowMs += 50
      turns.push(turn)
    })
  for (; tasks.length > 0; turn++) {
    nowMs += 100
    for (const task of tasks.splice(0)) await task()
  }
  expect(turns).toEqual([2, 4, 6])
})

test.each([7.9, 50])('many cheap requests of a flow do not each wait for a step of %d ms', async stepMs => {
  let nowMs = 0
  const tasks: (() => void)[] = []
  const scheduler = new Scheduler({ mono: () => nowMs, soon: run => void tasks.push(run) }).requests
  const served: string[] = []
  const serve = async (flow: string, costMs: number) => {
    await scheduler.nextTurn(flow)
    nowMs += costMs
    served.push(flow)
  }
  for (let i = 0; i < 100; i++) void serve('flood', stepMs)
  for (let i = 0; i < 96; i++) void serve('produce', 0.125)
  while (tasks.length > 0) await tasks.shift()!()
  const before = served.slice(0, served.lastIndexOf('produce'))
  expect(before.filter(flow => flow === 'flood')).toHaveLength(3)
})
