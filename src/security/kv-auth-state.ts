/** Holds who may do what in the key-value store: the users and roles of etcd's Auth service. */

/** The role that may do everything. It need not exist as a role. */
export const ROOT_ROLE = 'root'

/** A range of keys that a role may read, write or both. */
export interface KvPermission {
  /** etcd's number: 0 to read, 1 to write, 2 for both. */
  readonly kind: number
  readonly key: Buffer
  readonly rangeEnd: Buffer
}

export class KvAuthState {
  /** Whether clients of the store must log in. */
  isEnabled = false
  /** Grows with each change, except when the login is switched on, as in etcd. */
  revision = 1
  /** Number of changes since the start of this broker. */
  changes = 0
  readonly #roles = new Map<string, readonly KvPermission[]>()
  /** The roles of each user. */
  readonly #users = new Map<string, readonly string[]>()

  get roles(): ReadonlyMap<string, readonly KvPermission[]> {
    return this.#roles
  }

  get users(): ReadonlyMap<string, readonly string[]> {
    return this.#users
  }

  replayRole(name: string, permissions: readonly KvPermission[] | null): void {
    this.revision++
    this.changes++
    if (permissions) this.#roles.set(name, permissions)
    else this.#roles.delete(name)
  }

  replayUser(name: string, roles: readonly string[] | null): void {
    // The users of a deleted role change with it, and etcd counts that as one change.
    const lost = roles ? (this.#users.get(name) ?? []).filter(role => !roles.includes(role)) : []
    if (lost.some(role => this.#roles.has(role)) || lost.length === 0) this.revision++
    this.changes++
    if (roles) this.#users.set(name, roles)
    else this.#users.delete(name)
  }

  replaySwitch(isEnabled: boolean): void {
    if (!isEnabled) this.revision++
    this.changes++
    this.isEnabled = isEnabled
  }
}
