import { expect, test } from 'vitest'
import { findExcess, type Remains } from './remains.ts'

const NODES = ['node-1', 'node-2', 'node-3']
const idle: Remains = {
  remotes: ['node-2', 'node-2', 'node-3', 'node-3'],
  files: ['/data/1/t-0/0.log', '/data/1/t-0/0.log'],
  deletedFiles: [],
  timers: 18,
  metrics: new Map([
    ['loggerhead_connections', 0],
    ['loggerhead_kv_connections', 0],
    ['loggerhead_request_bytes_held', 0],
    ['loggerhead_response_bytes_held', 0],
    ['loggerhead_response_bytes_waiting', 0],
    ['loggerhead_tail_cache_bytes', 7],
    ['loggerhead_tail_cache_bytes_max', 7],
  ]),
}
const excessOf = (change: Partial<Remains>) => findExcess({ ...idle, ...change }, NODES)
const withMetric = (name: string, value: number) => ({ metrics: new Map([...idle.metrics, [name, value]]) })

test('a broker without clients keeps no connections, files, timers and requests', () => {
  expect(excessOf({})).toBe(undefined)
  expect(excessOf({ remotes: ['client a'] })).toBe('a connection with client a')
  expect(excessOf({ remotes: Array(3).fill('node-2') })).toBe('more than 2 connections with node-2')
  expect(excessOf({ deletedFiles: ['/gone'] })).toBe('the deleted file /gone')
  expect(excessOf({ files: Array(3).fill('/a') })).toBe('/a more than 2 times')
  expect(excessOf({ timers: 41 })).toBe('41 timers')
  expect(excessOf(withMetric('loggerhead_response_bytes_held', 5))).toBe(
    'loggerhead_response_bytes_held at 5',
  )
  expect(excessOf(withMetric('loggerhead_tail_cache_bytes', 8))).toBe(
    'loggerhead_tail_cache_bytes at 8, above its maximum',
  )
})
