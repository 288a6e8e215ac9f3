/**
 * Runs h2spec, the conformance tests for HTTP/2 and HPACK, against the port of the key-value store. They run
 * only with `--long`.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { goMissing, goProgram } from '../support/go.ts'
import { membersOf, startMembers } from './members.ts'

const timeoutMs = 600_000

/** The port also serves HTTP/1.1, so such a client gets status 400 before it is disconnected. */
const EXPECTED_FAILURE = 'Sends invalid connection preface'

test.skipIf(goMissing !== undefined)('the tests of h2spec pass', { timeout: timeoutMs }, async () => {
  const h2spec = await goProgram('h2spec', fileURLToPath(new URL('h2spec', import.meta.url)))
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-h2spec-'))
  const members = await membersOf(folder, ['a'])
  const [started] = await startMembers('loggerhead etcd', folder, members)
  onTestFinished(async () => {
    started!.kill('SIGKILL')
    await started!.ended
    await rm(folder, { recursive: true, force: true })
  })
  const report = await runOrThrow(h2spec, [new URL(members[0]!.client).port], { timeoutMs })
  const failures = Array.from(report.matchAll(/× \d+: (.*)/g), ([, name]) => name)
  expect(new Set(failures)).toEqual(new Set([EXPECTED_FAILURE]))
  expect(report).toContain('146 tests, 145 passed')
})
