/**
 * Tests what the simulation of the S3 port leaves out: a broker without a quorum, and Node's HTTP.
 *
 * @module-tag system
 */
import { request } from 'node:http'
import { expect, test } from 'vitest'
import { startLiveBroker } from '../support/fixtures/live-broker.ts'
import { freePort } from '../support/harness/process.ts'

/** Starts a broker, and returns a function that sends it a request about one bucket. */
async function startBucketClient() {
  const endpoint = `http://127.0.0.1:${await freePort()}`
  await startLiveBroker({ config: { 'loggerhead.s3.listeners': endpoint } })
  return (method: string, headers = {}) =>
    new Promise((resolve, reject) => {
      const sent = request(`${endpoint}/one`, { method, headers, agent: false })
      sent.on('response', response => resolve(response.resume().statusCode))
      sent.on('error', reject).end()
    })
}

test('a broker without a quorum deletes the topic of a bucket, so that the name is free again', async () => {
  const send = await startBucketClient()
  expect([await send('PUT'), await send('DELETE'), await send('PUT')]).toEqual([200, 204, 200])
})

test('an expectation other than 100-continue is ignored', async () => {
  const send = await startBucketClient()
  expect([await send('PUT', { expect: '' }), await send('HEAD', { expect: '200' })]).toEqual([200, 200])
})
