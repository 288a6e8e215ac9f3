import { expect, test } from 'vitest'
import { Subscribers } from './subscribers.ts'

test('a second subscriber is called after the first, and does not replace it', () => {
  const event = new Subscribers<[number], number>()
  event.subscribe(value => value + 1)
  event.subscribe(value => value * 2)
  expect(event.notify(10)).toEqual([11, 20])
})

test('the end of one subscription leaves another one of the same function', () => {
  const event = new Subscribers<[], string>()
  const subscriber = () => 'called'
  const end = event.subscribe(subscriber)
  event.subscribe(subscriber)
  end()
  end()
  expect(event.notify()).toEqual(['called'])
})

test('a subscriber that is added during a notification gets only the next one', () => {
  const event = new Subscribers<[], string>()
  const end = event.subscribe(() => {
    end()
    event.subscribe(() => 'second')
    return 'first'
  })
  expect([event.notify(), event.notify()]).toEqual([['first'], ['second']])
})
