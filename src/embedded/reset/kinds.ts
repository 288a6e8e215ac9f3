/**
 * Lists every kind of state that a broker has, and what each of the two resets does with it.
 *
 * A reset that keeps clients keeps all that a running application may have set up when it started, or may
 * remember. Steps run in the order of the table, and each one once. A test compares the table with the
 * reference, with the broker's own lists of its state, and with what a reset really does.
 */
import { createBuckets, emptyBuckets } from '../buckets.ts'
import { removeAccessRules, restoreUsers } from './access-steps.ts'
import { deleteKeysWithoutLease, emptyKvStore, endAlarms, mergeRegions } from './kv-steps.ts'
import { finishQueues } from './queue-steps.ts'
import type { ResetTarget } from './reset-target.ts'
import { retireSchemaIds } from './schema-steps.ts'
import { removeQuotas, removeSettings, removeUnusedSettings, restoreLogLevels } from './settings-steps.ts'
import { createMissingTopics, deleteEmptyGroups, emptyTopics, replaceTopics } from './topic-steps.ts'

type Step = (target: ResetTarget) => Promise<void> | void

/** Takes the place of the step if a reset leaves the state as it is. */
export const KEPT = 'kept'

const repair: Step = target => target.repair()
const resetServices: Step = ({ nodes }) => nodes.resetServices()

function kind<Name extends string>(name: Name, full: Step | typeof KEPT, keepingClients: Step | typeof KEPT) {
  return { name, full, keepingClients }
}

export const STATE_KINDS = [
  kind('injected faults and killed brokers', repair, repair),
  kind('changed settings of brokers and groups', removeSettings, removeUnusedSettings),
  kind('settings of share groups with members', removeSettings, KEPT),
  kind('subscriptions to client metrics', removeSettings, removeUnusedSettings),
  kind('log levels', restoreLogLevels, restoreLogLevels),
  kind('quotas', removeQuotas, removeQuotas),
  kind('users and passwords', restoreUsers, KEPT),
  kind('ACLs', removeAccessRules, KEPT),
  kind('delegation tokens', removeAccessRules, KEPT),
  kind('access keys', removeAccessRules, KEPT),
  kind('schemas, with the settings of subjects', retireSchemaIds, KEPT),
  kind('push subscriptions, with their retries, and mirrors', replaceTopics, KEPT),
  kind('topics, with their partitions, settings and reassignments', replaceTopics, KEPT),
  kind('deletion of a topic that `createBroker` lists', replaceTopics, createMissingTopics),
  kind('buckets, with their configuration', replaceTopics, KEPT),
  kind('objects, uploads and undelivered notifications', replaceTopics, emptyBuckets),
  kind('volumes and file systems, with their contents', replaceTopics, KEPT),
  kind('locks and retries of share groups', replaceTopics, finishQueues),
  kind('records', replaceTopics, emptyTopics),
  kind('end offsets', replaceTopics, KEPT),
  kind('groups with members, and their offsets', replaceTopics, KEPT),
  kind('groups without members, and their offsets', replaceTopics, deleteEmptyGroups),
  kind('producer sequence numbers', replaceTopics, KEPT),
  kind('transactional ids and open transactions', replaceTopics, KEPT),
  kind('key-value alarms', endAlarms, endAlarms),
  kind('keys without a lease', emptyKvStore, deleteKeysWithoutLease),
  kind('leases and their keys', emptyKvStore, KEPT),
  kind('past revisions of keys', emptyKvStore, KEPT),
  kind('key-value regions', mergeRegions, KEPT),
  kind('key-value roles, and `auth enable`', removeAccessRules, KEPT),
  kind('internal topics and caches of services', resetServices, KEPT),
  kind('consumer instances of the REST Proxy', resetServices, KEPT),
  kind('deletion of a bucket that `createBroker` lists', createBuckets, createBuckets),
  kind('connections and fetch sessions', KEPT, KEPT),
  kind('metric counters, producer ids and revisions', KEPT, KEPT),
  kind('members, id, feature level and certificates of the cluster', KEPT, KEPT),
] as const
