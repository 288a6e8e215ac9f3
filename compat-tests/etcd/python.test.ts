/**
 * Uses the store and etcd through two Python clients, one of gRPC and one of the JSON gateway, and compares
 * the answers. Each client has one program for all of its scenarios.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { lastLines, launchLines, until } from '../../test/support/harness/process.ts'
import { expectAnswerOf } from '../support/peer-answers.ts'
import { ensurePython, pythonMissing, pythonProgram } from '../support/python.ts'
import { type Kind, kinds, type Pair, pairMissing, startPair } from './pair.ts'

const missing = pairMissing ?? pythonMissing
if (missing) console.error(`SKIPPED the Python clients of etcd: ${missing}`)

const clients = {
  'etcd-sdk-python, over gRPC,': 'etcd_grpc_scenarios.py',
  'etcd3gw, over the JSON gateway,': 'etcd_gateway_scenarios.py',
}

describe.skipIf(missing !== undefined)('the key-value store answers as etcd does:', () => {
  let pair: Pair
  let python: string
  let folder: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-python-'))
    python = await ensurePython()
    pair = await startPair()
    for (const kind of kinds) {
      const health = `http://${pair.endpoints[kind][0]}/health`
      await until(`${kind} to answer`, async () => (await fetch(health).catch(() => undefined))?.ok)
    }
  }, 600_000)

  afterAll(async () => {
    await pair?.stop()
    await rm(folder, { recursive: true, force: true })
  })

  /** Runs all scenarios of a program, and returns their answers by title. */
  async function answersOf(kind: Kind, name: string): Promise<Record<string, unknown>> {
    const answers: Record<string, unknown> = {}
    const log = join(folder, `${kind}-${name}.log`)
    const args = [pythonProgram(name), pair.endpoints[kind].join(',')]
    const program = launchLines(python, args, log, line => {
      const { kill, scenario, answer, error, seconds } = JSON.parse(line)
      if (kill) return void pair.restart(kind).then(() => program.write('done\n'))
      if (process.env.COMPAT_SHOW) console.log(`${kind}: ${seconds} s: ${scenario}`, JSON.stringify(answer))
      answers[scenario] = error ? `failed against ${kind}: ${error}` : answer
    })
    expect(await program.ended, lastLines(log)).toBe(0)
    await program.drained
    expect(Object.values(answers).filter(answer => String(answer).startsWith('failed'))).toEqual([])
    return answers
  }

  test.each(Object.entries(clients))('%s has the same answers', { timeout: 120_000 }, (client, name) =>
    expectAnswerOf('etcd', client, kind => answersOf(kind, name)),
  )
})
