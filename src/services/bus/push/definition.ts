/** Defines what a PUT stores of a subscription, and the rights that follow from it. */
import { AclOperation } from '../../../security/acl.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import type { RequiredRight } from '../../service.ts'
import type { SubscriptionSpec } from './schemas.ts'

export type FullSubscriptionSpec = SubscriptionSpec & { readonly deadLetterTopic: string | null }

export interface SubscriptionDefinition {
  readonly spec: FullSubscriptionSpec
  /** The sender of the latest PUT. It has chosen the sink, so delivery has its rights. */
  readonly principal: Principal
  /** The offsets that `from` has resolved to, by topic id. Other partitions are newer, and begin at 0. */
  readonly starts: Readonly<Record<string, readonly number[]>>
  readonly secret: string
  readonly oldSecret?: { readonly secret: string; readonly until: number }
}

export function subscriptionGroupOf(name: string): string {
  return `push.${name}`
}

/** Returns the rights to change a subscription. They cover all that its sink gets to see. */
export function rightsToChange(name: string, { topics }: FullSubscriptionSpec): RequiredRight[] {
  return [
    onGroup(subscriptionGroupOf(name), AclOperation.READ),
    ...topics.map(topic => onTopic(topic, AclOperation.READ)),
  ]
}

export function rightsToDeliver(name: string, spec: FullSubscriptionSpec): RequiredRight[] {
  const toBury = spec.deadLetterTopic === null ? [] : [onTopic(spec.deadLetterTopic, AclOperation.WRITE)]
  return [...rightsToChange(name, spec), ...toBury]
}
