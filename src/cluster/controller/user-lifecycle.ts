/**
 * Completes each change of users, whichever API it comes from. Pure.
 *
 * Invariants:
 * - A user keeps one id from its first password to its deletion or revocation, and no later user gets the
 *   same. Whatever acts for a user outside the metadata carries that id, and so ends with the user.
 * - The batch that deletes or revokes a user also deletes its delegation tokens and access keys.
 */
import type { Random } from '../../base/random.ts'
import { accountName } from '../../security/login-records.ts'
import type { AccessChange } from '../metadata/access-records.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'

const ID_BYTES = 12

export function completeUserChanges(
  changes: readonly AccessChange[],
  metadata: MetadataImage,
  random: Random,
): AccessChange[] {
  const newId = () => random.bytes(ID_BYTES).toString('base64url')
  const ids = new Map<string, string>()
  const withIds = changes.map(change => {
    if (change.type !== 'scramCredential' || !change.value) return change
    const { user, value } = change
    const userId = ids.get(user) ?? metadata.credentials.idOf(user) ?? newId()
    ids.set(user, userId)
    return { ...change, value: { ...value, userId } }
  })
  const ended = deletedUsers(changes, metadata)
  for (const change of changes) {
    if (change.type !== 'revocations' || change.value === null) continue
    const [user, userId] = [change.user, newId()]
    ended.add(user)
    for (const [mechanism, credential] of metadata.credentials.credentialsOf(user) ?? [])
      withIds.push({ type: 'scramCredential', user, mechanism, value: { ...credential, userId } })
  }
  return [...withIds, ...removalsFor(ended, metadata)]
}

/** Returns the users who lose their last password, and those of the store who are deleted without one. */
function deletedUsers(changes: readonly AccessChange[], { credentials }: MetadataImage): Set<string> {
  const remaining = new Map<string, Set<number>>()
  const mechanismsOf = (user: string) => {
    if (!remaining.has(user)) remaining.set(user, new Set(credentials.credentialsOf(user)?.keys()))
    return remaining.get(user)!
  }
  for (const change of changes) {
    if (change.type === 'storeUser' && !change.value) mechanismsOf(change.name)
    if (change.type !== 'scramCredential') continue
    if (change.value) mechanismsOf(change.user).add(change.mechanism)
    else mechanismsOf(change.user).delete(change.mechanism)
  }
  return new Set([...remaining.keys()].filter(user => mechanismsOf(user).size === 0))
}

function* removalsFor(users: ReadonlySet<string>, metadata: MetadataImage): Generator<AccessChange> {
  if (users.size === 0) return
  for (const [accessKeyId, { user }] of metadata.accessKeys)
    if (users.has(user)) yield { type: 'accessKey', accessKeyId, value: null }
  for (const user of users) {
    const account = accountName(user, 'stored')
    if (metadata.logins.logouts.has(account)) yield { type: 'logouts', account, value: null }
  }
  // The requester has seen the secret of a token, too.
  const principals = new Set(Array.from(users, user => `User:${user}`))
  for (const [tokenId, { owner, requester }] of metadata.tokens.all)
    if (principals.has(owner) || principals.has(requester))
      yield { type: 'delegationToken', tokenId, value: null }
}
