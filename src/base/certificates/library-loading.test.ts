import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

/** The hook stands for another broker of the process, which reads a key store at the worst moment. */
const PROGRAM = `
  import { registerHooks } from 'node:module'
  import { createBroker } from '../../index.ts'
  import { readDer } from './der-reader.ts'
  function read() {
    console.log(readDer(Buffer.of(5, 0)).tag)
    process.exit()
  }
  registerHooks({
    resolve(name, context, next) {
      if (name === 'asn1js' && context.parentURL.includes('@peculiar')) queueMicrotask(read)
      return next(name, context)
    },
  })
  await (await createBroker(JSON.parse(process.argv[1]))).close()
`

test.each([
  { tls: true },
  {
    extraConfig: {
      listeners: 'SSL://localhost:0',
      'loggerhead.certificates.source': 'cluster',
      'loggerhead.certificates.passphrase': 'a long text that nobody can guess',
    },
  },
])(
  'ASN.1 can be read while a broker with %j imports the certificate libraries',
  { tags: 'system' },
  async options => {
    const args = ['--input-type=module', '--eval', PROGRAM, JSON.stringify(options)]
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
    expect(stdout).toContain('5')
  },
)
