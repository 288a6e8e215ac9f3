/**
 * Lets Schemathesis send valid and invalid requests to every route in the OpenAPI document. It checks that no
 * response has status 5xx, that invalid requests are refused, and that responses have the declared form.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../../test/support/harness/process.ts'
import { connectClient, createTopic } from '../kafkajs/client.ts'
import { pythonMissing } from '../support/python.ts'
import { pythonWith } from '../support/python-packages.ts'
import { startBus } from './servers.ts'

const folder = join(import.meta.dirname, 'openapi')
/** The short form has only the cases at the boundaries of the schemas, which are the same in every run. */
const effort = process.env.COMPAT_LONG ? ['--max-examples=200'] : ['--phases=coverage', '--seed=1']
const timeoutMs = 900_000

if (pythonMissing) console.error(`SKIPPED Schemathesis: ${pythonMissing}`)

test.skipIf(pythonMissing)(
  'every route behaves as the OpenAPI document says',
  async () => {
    const python = await pythonWith(join(folder, 'requirements.txt'))
    const cwd = await mkdtemp(join(tmpdir(), 'loggerhead-schemathesis-'))
    onTestFinished(() => rm(cwd, { recursive: true, force: true }))
    const settings = {
      'auto.create.topics.enable': 'false',
      'loggerhead.events.push.allowed.networks': '127.0.0.1',
    }
    const bus = await startBus(1, { settings })
    onTestFinished(() => bus.remove())
    await createTopic(connectClient(bus.brokers[0]!.bootstrap), 'orders', 3)
    const created = await fetch(`${bus.urls[0]}/events/v1/subscriptions/billing`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ topics: ['orders'], sink: 'http://127.0.0.1:9/' }),
    })
    expect(created.status).toBe(201)
    const command = [
      '-m',
      'schemathesis.cli',
      '--no-color',
      `--config-file=${folder}/schemathesis.toml`,
      'run',
    ]
    const args = [...python, ...command, `${bus.urls[0]}/openapi.json`, '--request-timeout=30', ...effort]
    const { code, stdout, stderr } = await run('env', args, { cwd, timeoutMs })
    expect(code, stdout + stderr).toBe(0)
  },
  timeoutMs,
)
