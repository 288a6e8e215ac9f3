/** @module-tag system */
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { startDemo } from '../../../test/support/harness/demo.ts'

const PATIENCE = { timeout: 40_000, interval: 300 }

test('the shop fills the cluster, outlasts a lost majority, and leaves nothing at Ctrl-C', {
  timeout: 150_000,
}, async () => {
  const folder = await temporaryFolder()
  const { child, url, brokers } = await startDemo(folder)
  const cli = async (line: string) => (await runCommand([...line.split(' '), '-b', brokers])).lines
  const api = async (method: string, path: string, input?: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1${path}`, {
      method,
      headers,
      ...(input && { body: JSON.stringify(input) }),
    })
    expect(response.status).toBe(200)
    return (await response.json()) as { brokers: { state: string }[] }
  }
  const states = async () => (await api('GET', '/faults')).brokers.map(({ state }) => state)

  expect((await fetch(`${url}/metrics`)).status).toBe(200)
  expect(await cli('consume orders -o start -n 1')).toEqual([expect.stringMatching(/^{"id":\d{19},/)])
  expect(await cli('consume dlq.emails -o start -n 1')).toEqual([expect.not.stringContaining('@')])
  await expect
    .poll(async () => (await cli('group list')).join(), PATIENCE)
    .toMatch(/analytics.*billing.*fulfilment.*mailer/)

  await api('POST', '/outages', { broker: 2, action: 'kill' })
  await api('POST', '/outages', { broker: 3, action: 'freeze' })
  expect(await states()).toEqual(['running', 'down', 'frozen'])
  await api('DELETE', '/faults', {})
  await expect.poll(states, PATIENCE).toEqual(['running', 'running', 'running'])
  expect(await cli('consume payments -o end -n 1 --read-committed')).not.toEqual([])

  await api('POST', '/outages', { broker: 2, action: 'freeze' })
  const demoFolders = () => readdirSync(folder).filter(name => name.startsWith('loggerhead-demo-'))
  expect(demoFolders()).toHaveLength(1)
  child.kill('SIGINT')
  expect(await once(child, 'close')).toEqual([0, null])
  expect(demoFolders()).toEqual([])
})
