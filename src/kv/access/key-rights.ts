/**
 * Decides which keys a user of the store may read and write, by the permissions of the user's roles.
 *
 * A user may use a range if all permissions together cover it, as in etcd.
 */
import { type KvAuthState, ROOT_ROLE } from '../../security/kv-auth-state.ts'
import { type KvSpan, spanOf } from '../mvcc/keys.ts'
import { contains, hullOf } from '../mvcc/spans.ts'

/** etcd's numbers for the kinds of permissions. */
export const PermissionKind = { READ: 0, WRITE: 1, READWRITE: 2 } as const

/** The keys that a user may read and write. The spans of a list do not touch each other. */
interface Rights {
  readonly read: readonly KvSpan[]
  readonly write: readonly KvSpan[]
}

const NOTHING: Rights = { read: [], write: [] }

export class KeyRights {
  readonly #access: KvAuthState
  /** The rights by user. They are forgotten when a role or a user changes. */
  readonly #rights = new Map<string, Rights>()
  #changes = 0
  /** Up to two users who may write, which is enough to tell whether one is alone. */
  #writers: { readonly changes: number; readonly names: readonly string[] } | undefined

  constructor(access: KvAuthState) {
    this.#access = access
  }

  /** Returns whether a user may read or write all keys of a range. */
  allows(user: string, kind: keyof Rights, key: Buffer, rangeEnd: Buffer): boolean {
    const wanted = spanOf(key, rangeEnd)
    return this.#rightsOf(user)[kind].some(span => contains(span, wanted))
  }

  /** Returns the keys that a user may read, in their order. */
  readableBy(user: string): readonly KvSpan[] {
    return this.#rightsOf(user).read
  }

  /** Returns whether another user may write keys. The user `root`, whom every store has, does not count. */
  hasOtherWriter(user: string): boolean {
    const { users, roles, changes } = this.#access
    if (this.#writers?.changes !== changes) {
      const writing = new Set([ROOT_ROLE])
      for (const [role, permissions] of roles)
        if (permissions.some(({ kind }) => kind !== PermissionKind.READ)) writing.add(role)
      const names = users
        .keys()
        .filter(name => name !== ROOT_ROLE && users.get(name)!.some(role => writing.has(role)))
      this.#writers = { changes, names: [...names.take(2)] }
    }
    return this.#writers.names.some(name => name !== user)
  }

  #rightsOf(user: string): Rights {
    // Nothing is remembered of names that the store does not know, because clients could think of many.
    if (!this.#access.users.has(user)) return NOTHING
    if (this.#changes !== this.#access.changes) this.#rights.clear()
    this.#changes = this.#access.changes
    let rights = this.#rights.get(user)
    if (!rights) {
      rights = this.#collect(user)
      this.#rights.set(user, rights)
    }
    return rights
  }

  #collect(user: string): Rights {
    const { users, roles } = this.#access
    const permissions = (users.get(user) ?? []).flatMap(role => roles.get(role) ?? [])
    const spansWithout = (other: number) =>
      joined(
        permissions.filter(({ kind }) => kind !== other).map(({ key, rangeEnd }) => spanOf(key, rangeEnd)),
      )
    return { read: spansWithout(PermissionKind.WRITE), write: spansWithout(PermissionKind.READ) }
  }
}

/** Joins the spans that overlap or touch each other. */
function joined(spans: readonly KvSpan[]): KvSpan[] {
  const result: KvSpan[] = []
  for (const span of [...spans].sort((a, b) => a.from.compare(b.from))) {
    const last = result.at(-1)
    if (!last || (last.to && last.to.compare(span.from) < 0)) result.push(span)
    else result[result.length - 1] = hullOf([last, span])
  }
  return result
}
