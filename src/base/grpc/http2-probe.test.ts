/**
 * Each case needs a process of its own, because Node loads a module once.
 *
 * @module-tag system
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const CALL = `
  const { NodeHttpServer } = await import('../node/http/node-http-server.ts')
  const { RpcClient } = await import('../node/rpc-client.ts')
  const { DEFAULT_RPC_LIMITS: limits } = await import('../rpc.ts')
  const methods = new Map([['/test/Echo', { unary: async request => request }]])
  const options = { admit: () => () => {}, http2: async () => ({ methods, limits }) }
  const { address } = await new NodeHttpServer().serve({ host: '127.0.0.1', port: 0 }, options)
  const outcome = await RpcClient.connect(['127.0.0.1:' + address.port], 60_000).then(
    client => client.call('/test/Echo', Buffer.from('served')),
    () => 'refused',
  )
  process.stdout.write(outcome, () => process.exit())`
const FAKE = `process.getBuiltinModule('node:timers').setImmediate = function fake() {}`
const RESTORE = `process.getBuiltinModule('node:timers').setImmediate = setImmediate`

test.for([
  ['nothing', 'served', FAKE],
  ['node:tls', 'refused', `${FAKE}; await import('node:tls')`],
  ['node:tls, from an earlier test,', 'refused', `${FAKE}; await import('node:tls'); ${RESTORE}`],
  ['only node:http2', 'refused', `await import('node:tls'); ${FAKE}; await import('node:http2')`],
])('if %s has kept a fake setImmediate, a call is %s', async ([, outcome, setup], { signal }) => {
  const args = ['--input-type=module', '-e', setup + CALL]
  const options = { cwd: import.meta.dirname, signal }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
  expect(stdout).toBe(outcome)
  expect(stderr.includes('while setImmediate was faked')).toBe(outcome === 'refused')
})
