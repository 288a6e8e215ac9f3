import { afterEach, expect, test } from 'vitest'
import { admitAll } from '../../../test/support/fakes/admit-all.ts'
import { NodeHttpServer } from '../../base/node/http/node-http-server.ts'
import { DEFAULT_RPC_LIMITS, type RpcFailure, type RpcMethod } from '../../base/rpc.ts'
import { RangeResponse } from '../../kv/messages.ts'
import { decodeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { EtcdClient, type EtcdLogin, procedures } from './etcd-client.ts'

const ended: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ended.splice(0).reverse()) await end()
})

const failure = (message: string): RpcFailure => Object.assign(new Error(message), { code: 16 })

/** Starts a server that knows one user, and only the newest token. */
async function serve({ hasLogins = true } = {}) {
  const tokens: string[] = []
  const { request, response } = procedures.authenticate
  const requireToken = (token: string | undefined) => {
    if (token === undefined) throw failure('etcdserver: user name is empty')
    if (token !== tokens.at(-1)) throw failure('etcdserver: invalid auth token')
  }
  const methods = new Map<string, RpcMethod>([
    [
      procedures.authenticate.path,
      {
        unary: async bytes => {
          if (!hasLogins) throw failure('etcdserver: authentication is not enabled')
          const { name, password } = decodeMessage(request, bytes)
          if (name !== 'root' || password !== 'turtle') throw failure('etcdserver: authentication failed')
          tokens.push(`token ${tokens.length}`)
          return encodeMessage(response, { token: tokens.at(-1)! })
        },
      },
    ],
    [
      procedures.range.path,
      {
        unary: async (_, headers) => {
          if (hasLogins) requireToken(headers('token'))
          return encodeMessage(RangeResponse, { count: 7 })
        },
      },
    ],
    [
      procedures.watch.path,
      {
        stream: async ({ headers }) => requireToken(headers('token')),
      },
    ],
  ])
  const services = {
    admit: admitAll,
    http2: async () => ({ methods, limits: DEFAULT_RPC_LIMITS }),
    handler: async () => ({ status: 404 }),
  }
  const listener = await new NodeHttpServer().serve({ host: '127.0.0.1', port: 0 }, services)
  ended.push(() => listener.close())
  const connect = async (login?: EtcdLogin) => {
    const options = { dialTimeoutMs: 5_000, callTimeoutMs: 5_000, login }
    const client = await EtcdClient.connect([`http://127.0.0.1:${listener.address.port}`], options)
    ended.push(() => client.close())
    return client
  }
  return { tokens, connect }
}

const root = { name: 'root', password: 'turtle' }

test('a client with a user sends its token with each call, and gets another one if that has ended', async () => {
  const { tokens, connect } = await serve()
  const client = await connect(root)
  expect(await client.call(procedures.range, {})).toMatchObject({ count: 7 })
  const watch = client.converse(procedures.watch)
  watch.end()
  expect(await watch.responses[Symbol.asyncIterator]().next()).toMatchObject({ done: true })
  expect(tokens).toHaveLength(1)
  tokens.push('of another client')
  expect(await client.call(procedures.range, {})).toMatchObject({ count: 7 })
  expect(tokens).toHaveLength(3)
})

test('a given token is used as it is', async () => {
  const { tokens, connect } = await serve()
  tokens.push('given')
  expect(await (await connect({ token: 'given' })).call(procedures.range, {})).toMatchObject({ count: 7 })
  const stranger = await connect({ token: 'other' })
  await expect(stranger.call(procedures.range, {})).rejects.toThrow('invalid auth token')
})

test('a wrong password is reported, and a server without logins needs none', async () => {
  const { connect } = await serve()
  await expect(connect({ ...root, password: 'no' })).rejects.toThrow('authentication failed')
  await expect((await connect()).call(procedures.range, {})).rejects.toThrow('user name is empty')
  const open = await serve({ hasLogins: false })
  expect(await (await open.connect(root)).call(procedures.range, {})).toMatchObject({ count: 7 })
})
