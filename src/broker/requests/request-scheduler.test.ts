import { expect, test } from 'vitest'
import type { Clock } from '../../base/clock.ts'
import { RequestScheduler } from './request-scheduler.ts'

test.each([10, 500])(
  'a request waits for one of %i expensive ones, and each of those ends its turn',
  async count => {
    let nowMs = 0
    const tasks: (() => void)[] = []
    const scheduler = new RequestScheduler({ mono: () => nowMs, soon: run => void tasks.push(run) } as Clock)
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
    expect(turns.slice(0, 3)).toEqual([['flood'], ['heartbeat', 'flood'], ['flood']])
    expect(turns).toHaveLength(count)
  },
)
