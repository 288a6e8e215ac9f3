import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import { FairQueue } from './fair-queue.ts'
import type { ListNode } from './linked-list.ts'

const steps = fc.array(fc.tuple(fc.constantFrom('push', 'push', 'shift', 'delete'), fc.nat(30)), {
  size: 'medium',
})

test('flows take turns and keep their order, also if items are deleted, twice or after they have left', () => {
  fc.assert(
    fc.property(steps, steps => {
      const queue = new FairQueue<number, number>()
      const pushed: [flow: number, node: ListNode<number>][] = []
      const model = new Map<number, Set<number>>()
      for (const [step, number] of steps) {
        const [nextFlow = -1, items = new Set<number>()] = model.entries().next().value ?? []
        const [next] = items
        expect(queue.peek()).toBe(next)
        if (step === 'push') {
          const flow = number % 3
          model.set(flow, (model.get(flow) ?? new Set<number>()).add(pushed.length))
          pushed.push([flow, queue.push(flow, pushed.length)])
        } else if (step === 'shift') {
          expect(queue.shift()).toBe(next)
          items.delete(next!)
          if (model.delete(nextFlow)) model.set(nextFlow, items)
        } else if (pushed[number]) {
          const [flow, node] = pushed[number]
          expect(queue.delete(flow, node)).toBe(model.get(flow)?.delete(number) === true)
        }
        for (const [flow, { size }] of model) if (size === 0) model.delete(flow)
        expect(queue.length).toBe(model.values().reduce((sum, { size }) => sum + size, 0))
      }
    }),
    { seed },
  )
})
