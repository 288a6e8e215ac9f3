import { expect, test } from 'vitest'
import { RequestWindow } from './request-window.ts'

function fill(window: RequestWindow): number {
  let requests = 0
  for (; !window.whenOpen(); requests++) window.begin()
  return requests
}

test('on a busy port, each further connection gets two requests, and waits only for its own', async () => {
  const port = { requests: 0 }
  const windows = Array.from({ length: 500 }, () => new RequestWindow(port, 64))
  expect(windows.map(fill)).toEqual([...Array(32).fill(64), ...Array(468).fill(2)])
  const last = windows.at(-1)!
  const opened = last.whenOpen()
  last.end()
  await opened
  for (const window of windows.slice(0, 32)) for (let count = 0; count < 64; count++) window.end()
  expect(fill(last)).toBe(63)
})
