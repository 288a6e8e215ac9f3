/** @module-tag system */
import { expect, test } from 'vitest'
import { run } from '../../../test/support/harness/process.ts'

/** Serves one request with HTTP/2 in a new process, and prints after each step whether V8's flags differ. */
const programOf = (ownsProcess: boolean) => `
  import { once } from 'node:events'
  import { connect } from 'node:http2'
  import { cachedDataVersionTag } from 'node:v8'
  import { NodeHttpServer } from '${new URL('http/node-http-server.ts', import.meta.url)}'
  const tag = cachedDataVersionTag()
  const limits = { calls: 10, memoryBytes: 64 << 20, idleMs: 60_000 }
  const { address } = await new NodeHttpServer({ ownsProcess: ${ownsProcess} }).serve(
    { host: '127.0.0.1', port: 0 },
    {
      admit: () => () => {},
      handler: async () => ({ status: 204 }),
      http2: async () => ({ methods: new Map(), limits }),
    },
  )
  const url = 'http://127.0.0.1:' + address.port
  await fetch(url)
  console.log(String(cachedDataVersionTag() !== tag))
  await once(connect(url).request(), 'response')
  console.log(String(cachedDataVersionTag() !== tag))
  process.exit()`

test.each([
  ["a broker's own process is tuned only for its first client of HTTP/2, with flags that V8 knows", true],
  ["an application's process is never tuned", false],
])('%s', async (_, ownsProcess) => {
  const result = await run(process.execPath, ['--input-type=module', '--eval', programOf(ownsProcess)])
  expect(result).toMatchObject({ code: 0, stdout: `false\n${ownsProcess}\n`, stderr: '' })
})
