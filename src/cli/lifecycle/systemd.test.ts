import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { notifySystemd } from './systemd.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'loggerhead-systemd-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

test('tells systemd that the process is ready if systemd waits for it, and logs a failure', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'Windows runs no shell scripts')
  const { logger, lines } = loggedLines()
  await notifySystemd({ PATH: folder }, logger)
  expect(lines).toEqual([])
  const env = { PATH: folder, NOTIFY_SOCKET: '/run/systemd/notify' }
  await notifySystemd(env, logger)
  expect(lines).toEqual([expect.stringMatching('warn systemd-unaware: ')])

  const told = join(folder, 'told')
  const program = `#!/bin/sh\necho "$NOTIFY_SOCKET $*" > '${told}'\n`
  await writeFile(join(folder, 'systemd-notify'), program, { mode: 0o755 })
  await notifySystemd(env, logger)
  expect(await readFile(told, 'utf8')).toBe('/run/systemd/notify --ready\n')
  expect(lines).toHaveLength(1)
})
