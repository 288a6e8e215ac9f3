/**
 * Shows why the access rules refuse or allow something.
 *
 * The routes decide whether a reader may see rules and other users. Which names it may see depends on each
 * row. That is decided here, and before the filter: otherwise a filter could spell out a hidden name.
 */

import { truncateName } from '../../protocol/errors.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { AccessAttempt, AccessDecision, AccessDenial } from '../../security/denial-log.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { accessContextOf, isAllowed, isForAdministrators } from '../requests/access.ts'
import { ANONYMOUS } from '../requests/session.ts'
import type { ViewContext } from './introspection-view.ts'

const ROWS_MAX = 100

interface Question {
  readonly reader: Principal
  /** Whether the reader has DESCRIBE on the cluster, with which Kafka lists all rules, topics and groups. */
  readonly seesAll: boolean
  readonly filter: string
}

/** Returns this broker's newest refusals, or null if it checks no rules. */
export function refusals({ context }: ViewContext, { reader, seesAll, filter }: Question) {
  const log = context.authorizer?.log
  if (!log) return null
  // All clients without a login have one name, but they are not one person.
  const isOwn = ({ user, host }: AccessDenial) =>
    user === reader.user && (user !== ANONYMOUS || bare(host) === bare(reader.host))
  const seesName = (one: AccessDenial) =>
    (seesAll && one.resourceType !== ResourceType.TRANSACTIONAL_ID) ||
    (one.isNamed && isOwn(one)) ||
    isAllowed(accessContextOf(context, reader), AclOperation.DESCRIBE, one.resourceType, one.name)
  const wanted = filter.toLowerCase()
  const matches = (text: string) => text.toLowerCase().includes(wanted)
  const rows = (seesAll ? log.of(undefined) : log.of(reader.user).filter(isOwn))
    .filter(one => matches(one.user) || matches(one.host) || (matches(one.name) && seesName(one)))
    .sort((a, b) => b.at - a.at)
    .slice(0, ROWS_MAX)
    .map(one => ({
      ...one,
      user: truncateName(one.user),
      host: bare(one.host),
      name: seesName(one) ? one.name : null,
      verdict: seesAll ? shown(context, one, one.verdict) : null,
      isAllowedNow: isAllowed(accessContextOf(context, one), one.operation, one.resourceType, one.name),
    }))
  return { since: log.since, rows }
}

/** Returns what this broker would decide now, and why. This is no refusal, and is not logged. */
export function decision({ context }: ViewContext, attempt: Omit<AccessAttempt, 'isNamed'>) {
  const { operation, resourceType, name } = attempt
  const verdict = context.authorizer?.explain(attempt) ?? { reason: 'no-authorizer' }
  return {
    isAllowed: isAllowed(accessContextOf(context, attempt), operation, resourceType, name),
    verdict: shown(context, attempt, verdict),
  }
}

/** Returns a verdict of bounded size. For some internal topics, the rules for topics do not decide. */
function shown(
  context: BrokerContext,
  attempt: Omit<AccessAttempt, 'isNamed'>,
  { reason, rule }: AccessDecision,
): AccessDecision {
  if (isForAdministrators({ broker: context }, attempt.operation, attempt.resourceType, attempt.name))
    return { reason: 'administrators' }
  if (!rule) return { reason }
  const { principal, resourceName, host } = rule
  const texts = {
    principal: truncateName(principal),
    resourceName: truncateName(resourceName),
    host: truncateName(host),
  }
  return { reason, rule: { ...rule, ...texts } }
}

function bare(host: string): string {
  return host.replace(/^\//, '')
}
