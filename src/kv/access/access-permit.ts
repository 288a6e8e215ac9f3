/**
 * Lets a client have the answers to a request, as long as it has the right to them.
 *
 * A request can last for days: until a lock is free, or until a key changes. In the meantime, the client may
 * lose the right. So the right is checked again before each answer if any user or role has changed. Otherwise
 * a check compares two numbers.
 */
import type { RpcHeaders } from '../../base/rpc.ts'
import type { ClientRights, KvAuthorizer } from './kv-authorizer.ts'

export interface AccessPermitOptions {
  readonly authorizer: KvAuthorizer
  readonly headers: RpcHeaders
  /** Whether the client may make the request without a login now. */
  readonly isOpen: (headers: RpcHeaders) => boolean
  /** Throws the error for a client that has no right to the request. */
  readonly require: (rights: ClientRights) => void | Promise<void>
}

export class AccessPermit {
  readonly #options: AccessPermitOptions
  /** The rights of the client, once it had to log in. A login lasts until the request ends. */
  #rights: ClientRights | undefined
  /** The state of users and roles for which the client has the right. */
  #changes: number | undefined

  constructor(options: AccessPermitOptions) {
    this.#options = options
  }

  /** The user who has logged in, as of the last check. */
  get user(): string | undefined {
    return this.#rights?.user
  }

  /** Rejects if the client has no right to the next answer. Returns undefined if nothing has changed. */
  check(): Promise<void> | undefined {
    return this.#changes === this.#options.authorizer.changes ? undefined : this.#ask()
  }

  async #ask(): Promise<void> {
    const { authorizer, headers, isOpen, require } = this.#options
    const { changes } = authorizer
    if (!isOpen(headers)) {
      this.#rights ??= await authorizer.rightsOf(headers)
      await require(this.#rights)
    }
    this.#changes = changes
  }
}
