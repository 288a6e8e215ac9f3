/**
 * The routes for the keys of the key-value store. `KvCaller` checks all rights.
 *
 * Invariants: a read sees this broker's replica, and a write names the revision that it replaces.
 */
import * as v from 'valibot'
import type { QuotaOwner } from '../../../base/owner-quota.ts'
import { compareRevision, deleteOp, putOp, type RequestOp } from '../../../kv/messages.ts'
import type { KeyVersion } from '../../../kv/mvcc/view.ts'
import { grantLease } from '../../../kv/server/grant-lease.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { loginOriginOf } from '../../../security/password-authenticator.ts'
import { apiError } from '../../api/failure.ts'
import { nonNegativeInteger } from '../../api/input.ts'
import { type ConsoleCall, Download, route } from '../route.ts'
import { followChanges } from './feed.ts'
import { KvCaller } from './kv-caller.ts'
import { describeLease } from './kv-routes.ts'
import { describeValue, keyInput, parseKey } from './texts.ts'
import { listLevel, spanUnder } from './tree.ts'

const VALUE_BYTES_SHOWN = 64 << 10
const HISTORY_VERSIONS = 20

const key = v.pipe(keyInput, v.nonEmpty())
const prefix = v.optional(keyInput, '')
const atRevision = v.strictObject({
  key,
  revision: v.optional(v.pipe(nonNegativeInteger, v.description('0 means the current revision.')), 0),
})
const replaced = v.pipe(
  nonNegativeInteger,
  v.description("The revision of the key's last change, or 0 if the key must not exist."),
)

export const keyRoutes = {
  'POST /keys/login': route({
    summary: 'Returns a key-value store token to send in the `token` header.',
    input: v.strictObject({ user: v.string(), password: v.string() }),
    right: 'delegated',
    isSafe: true,
    async serve({ user, password }, call) {
      const { authorizer } = (await KvCaller.of(call)).node
      const { accounts } = authorizer
      if (authorizer.isOpenTo(call.principal.host))
        throw apiError(409, 'AUTH_NOT_ENABLED', 'authentication is not enabled for the key-value store')
      const isRight = await accounts.hasPassword(user, password, loginOriginOf(call.request.header))
      const token = isRight ? await accounts.tokens.issue(user) : undefined
      if (token === undefined) throw apiError(403, 'LOGIN_FAILED', 'invalid user name or password')
      return { token }
    },
  }),

  'POST /keys/logout': route({
    summary: 'Revokes the key-value store token in the `token` header on all brokers.',
    right: 'delegated',
    isSafe: true,
    async serve(_, call) {
      const { accounts } = (await KvCaller.of(call)).node.authorizer
      await accounts.tokens.logOut(call.request.header('token') ?? '')
    },
  }),

  'GET /keys': route({
    summary: 'Lists the keys and folders under a prefix that the caller can read.',
    input: v.strictObject({ prefix, from: prefix }),
    right: 'delegated',
    async serve(input, call) {
      const user = await KvCaller.of(call)
      const [prefix, from] = [parseKey(input.prefix), parseKey(input.from)]
      const spans = user.readable(spanUnder(prefix))
      const level = await user.read(({ store }) => listLevel(store, { prefix, from, spans }, call.host.clock))
      return level ?? { entries: [], next: undefined, keys: 0 }
    },
  }),

  'GET /keys/changes': route({
    summary: 'Streams changes to the keys with a prefix, starting after a revision.',
    input: v.strictObject({ prefix, after: v.optional(nonNegativeInteger, 0) }),
    right: 'delegated',
    async *serve({ prefix, after }, call) {
      yield* followChanges(await KvCaller.of(call), spanUnder(parseKey(prefix)), after, call)
    },
  }),

  'GET /key': route({
    summary: 'Returns a key with the start of its value, its lease and its region.',
    input: atRevision,
    right: 'delegated',
    serve: (input, call) =>
      readKey(
        input,
        call,
        async ({ key, value, modRevision, createRevision, version, lease }, store, user) => ({
          revision: modRevision,
          createRevision,
          version,
          value: describeValue(value, VALUE_BYTES_SHOWN),
          lease: lease === 0n ? undefined : await describeLease(store, lease, call.host.clock),
          region: user.rights.isRoot ? (await store.routing.router.map()).ownerOf(key).region : undefined,
        }),
      ),
  }),

  'GET /key/value': route({
    summary: 'Downloads the whole value of a key.',
    input: atRevision,
    right: 'delegated',
    serve: (input, call) => readKey(input, call, async ({ value }) => new Download('value.bin', [value])),
  }),

  'GET /key/history': route({
    summary: 'Lists the versions of a key from a revision back to its creation, or to the last compaction.',
    input: atRevision,
    right: 'delegated',
    serve: (input, call) => readKey(input, call, historyOf),
  }),

  'PUT /key': route({
    summary:
      'Creates or updates a key, unless it has changed since `revision`. An updated key keeps its lease.',
    input: v.strictObject({
      key,
      value: v.string(),
      encoding: v.optional(v.picklist(['utf8', 'hex']), 'utf8'),
      revision: replaced,
      ttl: v.optional(
        v.pipe(nonNegativeInteger, v.description('Time to live of a new lease for the key, in seconds.')),
      ),
    }),
    right: 'delegated',
    bodyBytesMax: 1 << 20,
    serve({ encoding, ttl, ...input }, call) {
      const text = encoding === 'hex' ? input.value.replace(/\s/g, '') : input.value
      const value = Buffer.from(text, encoding)
      if (encoding === 'hex' && 2 * value.length !== text.length)
        throw apiError(400, 'INVALID_REQUEST', 'the value must be pairs of hexadecimal digits')
      return compareAndSet(input, call, async (key, store, owner) => {
        const lease = ttl === undefined ? 0n : (await grantLease(store, call.host.random, { ttl }, owner)).id
        const ignoreLease = ttl === undefined && input.revision > 0
        return putOp({ key, value, lease, ignoreLease })
      })
    },
  }),

  'DELETE /key': route({
    summary: 'Deletes a key, unless it has changed since `revision`.',
    input: v.strictObject({ key, revision: v.pipe(replaced, v.minValue(1)) }),
    right: 'delegated',
    serve: (input, call) => compareAndSet(input, call, async key => deleteOp({ key })),
  }),
}

async function readKey<Result>(
  input: { key: string; revision: number },
  call: ConsoleCall,
  describe: (version: KeyVersion, store: KvStore, user: KvCaller) => Promise<Result>,
): Promise<Result> {
  const [user, key] = [await KvCaller.of(call), parseKey(input.key)]
  user.require('read', key)
  const result = await user.read(async ({ store }) => {
    const version = await store.read(input.revision, async view => view.get(key))
    return version && describe(version, store, user)
  })
  if (result === undefined) throw apiError(404, 'KEY_NOT_FOUND', 'the key does not exist')
  return result
}

async function historyOf(newest: KeyVersion, store: KvStore) {
  const before = async ({ key, version, modRevision }: KeyVersion) =>
    version > 1 && modRevision > store.compactedRevision
      ? store.read(modRevision - 1, async view => view.get(key))
      : undefined
  const versions = []
  let next: KeyVersion | undefined = newest
  for (; next && versions.length < HISTORY_VERSIONS; next = await before(next))
    versions.push({ revision: next.modRevision, version: next.version, value: describeValue(next.value) })
  return { versions, older: next?.modRevision }
}

async function compareAndSet(
  input: { key: string; revision: number },
  call: ConsoleCall,
  prepare: (key: Buffer, store: KvStore, owner: QuotaOwner) => Promise<RequestOp>,
): Promise<{ revision: number }> {
  const [user, key] = [await KvCaller.of(call), parseKey(input.key)]
  user.require('write', key)
  // The outcome of a comparison says something about the key.
  user.require('read', key)
  const changed = `nothing was written: the key has changed since revision ${input.revision}`
  if (input.revision > 0 && !user.node.isUsed) throw apiError(409, 'KEY_CHANGED', changed)
  const { store } = await user.node.open()
  const { succeeded, header } = await store.transact(
    {
      compare: [compareRevision(key, 'EQUAL', input.revision)],
      success: [await prepare(key, store, user.rights.user)],
    },
    undefined,
    { owner: user.rights.keyOwner },
  )
  if (succeeded) return { revision: header!.revision! }
  if (input.revision === 0) throw apiError(409, 'KEY_EXISTS', 'the key already exists')
  throw apiError(409, 'KEY_CHANGED', changed)
}
