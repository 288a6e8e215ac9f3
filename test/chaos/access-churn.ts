/**
 * Creates access rules during each fault, and deletes one of them again. At the end, every node must have the
 * rules whose creation was acknowledged, and none whose deletion was.
 *
 * The rules of a fault overlap: they are for the same topic, and two of them for the same user. So a deletion
 * that takes another rule with it is noticed.
 */
import type { Address } from '../../src/base/network.ts'
import { errorOf } from '../../src/client/error-response.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import type { KafkaError } from '../../src/protocol/errors.ts'
import { CreateAcls } from '../../src/protocol/messages/create-acls.ts'
import { DeleteAcls } from '../../src/protocol/messages/delete-acls.ts'
import type { RequestOf } from '../../src/protocol/schema.ts'
import {
  type Acl,
  AclOperation,
  AclPermission,
  aclText,
  PatternType,
  ResourceType,
} from '../../src/security/acl.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import type { MetadataHistory, Outcome } from './metadata-history.ts'

/** The time to wait for an answer. The cluster may need a new controller first. */
const answerMs = 5_000

export class AccessChurn {
  readonly #history: MetadataHistory
  readonly #rotating: RotatingClient
  readonly #prefix: string
  #count = 0

  constructor(
    addresses: readonly Address[],
    { prefix, history }: { prefix: string; history: MetadataHistory },
  ) {
    this.#rotating = new RotatingClient(addresses, { timeoutMs: answerMs })
    this.#prefix = prefix
    this.#history = history
  }

  /** Creates the next rules, deletes one of them, and records the results. */
  async next(): Promise<void> {
    const rules = rulesFor(`${this.#prefix}-${this.#count}`)
    const deleted = rules[this.#count++ % rules.length]!
    const { outcome, attempts } = await this.#rotating.insist(client => create(client, rules))
    for (const rule of rules) this.#record(rule, 'create', outcome)
    // A creation that was sent twice could still be delayed, and take effect after the deletion.
    if (attempts > 1) return
    const deletion = await this.#rotating.insist(client => remove(client, deleted))
    this.#record(deleted, 'delete', deletion.outcome)
    // The next requests go to another node, which passes them on to the controller.
    this.#rotating.renew()
  }

  /** Deletes the rules of earlier rounds, which the history of this one does not have. */
  async deleteAll(): Promise<void> {
    await this.#rotating.insist(client => removeMatching(client, everything))
  }

  close(): void {
    this.#rotating.renew()
  }

  #record(rule: Acl, action: 'create' | 'delete', outcome: Outcome): void {
    this.#history.rules.push({ rule: aclText(rule), action, outcome })
  }
}

function rulesFor(topic: string): Acl[] {
  const read = {
    resourceType: ResourceType.TOPIC,
    resourceName: topic,
    patternType: PatternType.LITERAL,
    principal: 'User:ann',
    host: '*',
    operation: AclOperation.READ,
    permission: AclPermission.ALLOW,
  }
  return [
    read,
    { ...read, operation: AclOperation.WRITE },
    { ...read, patternType: PatternType.PREFIXED, principal: 'User:*', permission: AclPermission.DENY },
  ]
}

async function create(client: KafkaClient, rules: readonly Acl[]): Promise<KafkaError | undefined> {
  const creations = rules.map(({ patternType, permission, ...rule }) => ({
    ...rule,
    resourcePatternType: patternType,
    permissionType: permission,
  }))
  const { results } = await (await client.toAny()).request(CreateAcls, { creations })
  return results.map(({ errorCode }) => errorOf(errorCode)).find(error => error !== undefined)
}

/** Matches every access rule. */
const everything = {
  resourceTypeFilter: ResourceType.ANY,
  resourceNameFilter: null,
  patternTypeFilter: PatternType.ANY,
  principalFilter: null,
  hostFilter: null,
  operation: AclOperation.ANY,
  permissionType: AclPermission.ANY,
}

function remove(client: KafkaClient, rule: Acl): Promise<KafkaError | undefined> {
  return removeMatching(client, {
    resourceTypeFilter: rule.resourceType,
    resourceNameFilter: rule.resourceName,
    patternTypeFilter: rule.patternType,
    principalFilter: rule.principal,
    hostFilter: rule.host,
    operation: rule.operation,
    permissionType: rule.permission,
  })
}

type AclFilter = RequestOf<typeof DeleteAcls>['filters'][number]

async function removeMatching(client: KafkaClient, filter: AclFilter): Promise<KafkaError | undefined> {
  const { filterResults } = await (await client.toAny()).request(DeleteAcls, { filters: [filter] })
  return errorOf(filterResults[0]!.errorCode)
}
