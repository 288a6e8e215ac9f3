import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Heap } from './heap.ts'

test('a heap returns the smallest item, in whichever order items come and go', () => {
  const steps = fc.array(fc.option(fc.nat(20)))
  const property = fc.property(steps, numbers => {
    const heap = new Heap<number>((a, b) => a - b)
    const model: number[] = []
    for (const number of numbers) {
      if (number === null) expect(heap.pop()).toBe(model.shift())
      else {
        heap.push(number)
        model.push(number)
        model.sort((a, b) => a - b)
      }
      expect([heap.size, heap.first]).toEqual([model.length, model[0]])
    }
  })
  fc.assert(property, { seed: 1 })
})
