/**
 * Sends bodies that are small as text and large when parsed, many at once, to a broker with a small heap.
 *
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../support/checkers/limit-hits.ts'
import { startBroker } from '../support/harness/broker.ts'
import { freePort } from '../support/harness/process.ts'

const JUNK = Array(80_000).fill({})

async function start(service: string) {
  const url = `http://127.0.0.1:${await freePort()}`
  const broker = await startBroker('loggerhead', {
    env: { NODE_OPTIONS: '--max-old-space-size=96' },
    settings: { [`loggerhead.${service}.listeners`]: url },
  })
  onTestFinished(() => broker.remove())
  return async (line: string, body: string | object = '', type = 'application/json') => {
    const [method, path] = line.split(' ') as [string, string]
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    return (await fetch(url + path, { method, body: text, headers: { 'content-type': type } })).text()
  }
}

test('requests that wait for a lock do not keep their unknown fields', async () => {
  const send = await start('kv')
  const waiters = { key: btoa('a/'), range_end: btoa('a0'), count_only: true }
  for (let lease = 1; lease <= 12; lease++) {
    await send('POST /v3/lease/grant', { ID: lease, TTL: 600 })
    send('POST /v3/lock/lock', { name: btoa('a'), lease, unknown: JUNK }).catch(() => {})
  }
  await until(async () => JSON.parse(await send('POST /v3/kv/range', waiters)).count === '12')
})

test('large XML documents are not all parsed at the same time', async () => {
  const send = await start('s3')
  await send('PUT /bucket')
  const document = `<Delete>${'<a/>'.repeat(100_000)}</Delete>`
  const responses = await Promise.all(Array.from({ length: 16 }, () => send('POST /bucket?delete', document)))
  for (const response of responses) expect(response).toContain('does not implement a in Delete')
})

test('a produce request to the REST Proxy keeps no tree while it reads its records', async () => {
  const send = await start('events')
  const body = { key_schema: JUNK, records: [...Array(5_000).fill({}), 'last'] }
  const produce = () => send('POST /topics/a', body, 'application/vnd.kafka.json.v2+json')
  const responses = await Promise.all(Array.from({ length: 12 }, produce))
  for (const response of responses) expect(response).toContain('records.5000 must be an object')
})
