/**
 * The rights of a user in the registry. Kafka's ACLs have no type for subjects, and a new one would break
 * Kafka's tools. So a subject has the rights of the topic with its name, less its context and `-key` or
 * `-value`.
 */

import type { QuotaOwner } from '../../../base/owner-quota.ts'
import { AclOperation } from '../../../security/acl.ts'
import type { AuditEntry } from '../../../security/audit-log.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { onCluster, onTopic } from '../../api/rights.ts'
import type { HostAuth } from '../../service.ts'
import { RegistryError } from '../state/errors.ts'
import { isContext, topicOfSubject } from '../state/subjects.ts'

type RegistryAuth = Pick<HostAuth, 'audit' | 'allows' | 'authorize'>

export class RegistryRights {
  readonly #auth: RegistryAuth
  readonly #principal: Principal

  /** Returns the rights of the broker itself. What it registers counts towards no user's share. */
  static all({ audit }: HostAuth): RegistryRights {
    const auth = { audit, allows: () => true, authorize: () => true }
    return new RegistryRights(auth, { user: 'ANONYMOUS', host: '' })
  }

  constructor(auth: RegistryAuth, principal: Principal) {
    this.#auth = auth
    this.#principal = principal
  }

  /** The user towards whose share of the registry a write counts. */
  get owner(): QuotaOwner {
    return ownerOf(this.#principal.user)
  }

  /** Reports what the user has deleted. */
  audit(entry: AuditEntry): void {
    this.#auth.audit.record(this.#principal, entry)
  }

  maySee(subject: string): boolean {
    return this.#auth.allows(this.#principal, onTopic(topicOfSubject(subject)))
  }

  get maySeeCluster(): boolean {
    return this.#auth.allows(this.#principal, onCluster())
  }

  require(operation: 'DESCRIBE' | 'WRITE' | 'DELETE' | 'ALTER_CONFIGS', subject: string): void {
    const name = topicOfSubject(subject)
    if (!this.#auth.authorize(this.#principal, onTopic(name, AclOperation[operation])))
      throw this.refusal(`${operation} on the topic ${name}, whose ACLs apply to the subject ${subject}`)
  }

  /** Throws unless the user may read the config and the mode of a scope. All may read those of a context. */
  requireReader(scope: string): void {
    if (!isContext(scope)) this.require('DESCRIBE', scope)
  }

  /** Throws unless the user may change the config and the mode of a scope. */
  requireOwner(scope: string): void {
    if (isContext(scope)) this.requireAdministrator()
    else this.require('ALTER_CONFIGS', scope)
  }

  /** Throws unless the user may change what concerns all subjects, such as their ids. */
  requireAdministrator(): void {
    if (!this.#auth.authorize(this.#principal, onCluster(AclOperation.ALTER)))
      throw this.refusal('ALTER on the cluster')
  }

  refusal(right: string): RegistryError {
    return new RegistryError('FORBIDDEN', `the user ${this.#principal.user} needs the permission ${right}`)
  }
}
