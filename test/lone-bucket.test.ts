/** @module-tag system */
import { expect, test } from 'vitest'
import { NodeNetwork } from '../src/base/node/node-network.ts'
import { freePorts } from '../src/cli/local-cluster/free-ports.ts'
import { startLiveBroker } from './support/live-broker.ts'

test('a broker without a quorum deletes the topic of a bucket, so that the name is free again', async () => {
  const endpoint = `http://127.0.0.1:${(await freePorts(new NodeNetwork(), 1))[0]}`
  await startLiveBroker({ config: { 'loggerhead.s3.listeners': endpoint } })
  const statuses = []
  for (const method of ['PUT', 'DELETE', 'PUT'])
    statuses.push((await fetch(`${endpoint}/one`, { method })).status)
  expect(statuses).toEqual([200, 204, 200])
})
