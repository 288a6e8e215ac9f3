/** Runs the commands that create folders under the usual umask, and looks at all that they leave behind. */
import { execFile } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'

const sourceOf = (path: string) => JSON.stringify(new URL(`../../src/${path}`, import.meta.url))
const PROGRAM = `
  import { execFileSync } from 'node:child_process'
  import { renewLocalCertificates } from ${sourceOf('base/node/local-authority.ts')}
  import { createBroker } from ${sourceOf('index.ts')}
  import { openStore } from ${sourceOf('store.ts')}
  process.umask(0o022)
  await renewLocalCertificates('secured/tls', [], Date.now())
  const broker = await createBroker({ dataDir: 'data', topics: ['orders'] })
  await broker.kv.put('key', 'value')
  await broker.close()
  await (await openStore('store')).close()
  execFileSync(process.execPath, [process.argv[1], 'backup', 'backup', '--data', 'data'])
`

test.skipIf(process.platform === 'win32')(
  'other users can read no data folder, backup or store',
  { tags: ['system'] },
  async () => {
    const cwd = await temporaryFolder()
    const command = join(import.meta.dirname, '../../bin/loggerhead.js')
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', PROGRAM, command], { cwd })
    const paths = readdirSync(cwd, { recursive: true, encoding: 'utf8' })
    expect(paths).toEqual(expect.arrayContaining(['data/.lock', 'backup/meta.properties', 'store']))
    expect(paths.filter(path => statSync(join(cwd, path)).mode & 0o077)).toEqual([
      'secured/tls/authority.pem',
    ])
  },
)
