/**
 * Runs h2spec, the conformance tests for HTTP/2 and HPACK, against the port of the key-value store. They run
 * only with `--long`.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { membersOf, startMembers } from './members.ts'

const timeoutMs = 600_000

const EXPECTED_FAILURES = [
  // The port also serves HTTP/1.1, so such a client gets status 400 before it is disconnected.
  'Sends invalid connection preface',
  // nghttp2 does not remember closed streams, and discards their frames.
  'closed: Sends a DATA frame after sending RST_STREAM frame',
  'closed: Sends a HEADERS frame after sending RST_STREAM frame',
  'closed: Sends a DATA frame',
  'closed: Sends a HEADERS frame',
  'Sends stream identifier that is numerically smaller than previous',
  // It ignores PRIORITY frames, which RFC 9113 deprecates.
  'Sends PRIORITY frame that depend on itself',
  'Sends a PRIORITY frame with 0x0 stream identifier',
  // Node closes the whole connection.
  'Sends a PING frame with ACK',
  'Sends multiple WINDOW_UPDATE frames increasing the flow control window to above 2^31-1 on a stream',
]
/** If the response ends before that frame is read, the stream is closed, and the frame is discarded too. */
const RACE = /^half closed \(remote\): Sends a (?:HEADERS|DATA) frame$/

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
  expect(new Set(failures.filter(name => !RACE.test(name!)))).toEqual(new Set(EXPECTED_FAILURES))
  expect(report).toContain(`146 tests, ${146 - new Set(failures).size} passed`)
})
