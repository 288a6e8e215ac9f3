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
  kind('faults, cuts and dead brokers', repair, repair),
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
  kind('deleted topics of the options', replaceTopics, createMissingTopics),
  kind('buckets, with their configuration', replaceTopics, KEPT),
  kind('objects, uploads and undelivered notifications', replaceTopics, emptyBuckets),
  kind('volumes and file systems, with their contents', replaceTopics, KEPT),
  kind('locks and retries of share groups', replaceTopics, finishQueues),
  kind('records', replaceTopics, emptyTopics),
  kind('end offsets', replaceTopics, KEPT),
  kind('groups with members, and their offsets', replaceTopics, KEPT),
  kind('groups without members, and their offsets', replaceTopics, deleteEmptyGroups),
  kind('sequences of producers', replaceTopics, KEPT),
  kind('transactional ids and open transactions', replaceTopics, KEPT),
  kind('alarms of the store', endAlarms, endAlarms),
  kind('keys without a lease', emptyKvStore, deleteKeysWithoutLease),
  kind('leases and their keys', emptyKvStore, KEPT),
  kind('past revisions of keys', emptyKvStore, KEPT),
  kind('regions of the store', mergeRegions, KEPT),
  kind('roles of the store, and `auth enable`', removeAccessRules, KEPT),
  kind('topics and memory of services', resetServices, KEPT),
  kind('consumer instances of the REST Proxy', resetServices, KEPT),
  kind('deleted buckets of the options', createBuckets, createBuckets),
  kind('connections and fetch sessions', KEPT, KEPT),
  kind('counters of metrics, producer ids and revisions', KEPT, KEPT),
  kind('members, id, feature level and certificates of the cluster', KEPT, KEPT),
] as const
