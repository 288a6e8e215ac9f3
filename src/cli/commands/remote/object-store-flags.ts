/**
 * The options with which the verbs of `loggerhead remote` name an object store and its topics. They become
 * the settings of a broker, so a command reaches the store exactly as a broker with these settings would.
 * If they name no store, the command asks the cluster for its own.
 */

import type { Command } from 'commander'
import { didYouMean } from '../../../base/did-you-mean.ts'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import { OBJECT_STORE_URL_FORMS, parseObjectStoreUrl } from '../../../base/objects/bucket.ts'
import { type ObjectStore, ObjectStoreError } from '../../../base/objects/object-store.ts'
import { describeConfigs } from '../../../client/admin/configs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import {
  isUnreadable,
  listStoredPartitions,
  listStoredTopics,
  type StoredPartition,
  type StoredTopic,
} from '../../../tiering/format/catalog.ts'
import { topicPrefix } from '../../../tiering/format/names.ts'
import { RemoteMetadataCache } from '../../../tiering/format/remote-partition.ts'
import { openConfiguredObjectStore } from '../../../tiering/open-object-store.ts'
import { type ConfigOptions, configFrom, withSettings, withSettingsOptions } from '../../config-options.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { settingsFor } from '../../profiles/chosen-profile.ts'
import { collectRepeated } from '../../repeated.ts'
import type { CommandRun } from '../../terminal.ts'

const URL_SETTING = 'loggerhead.remote.url'
const ENDPOINT_SETTING = 'loggerhead.remote.endpoint'

export interface ObjectStoreFlags extends Pick<ConfigOptions, 'config' | 'set'>, ClusterFlags {
  endpoint?: string
  topic: string[]
}

/** Adds the argument `[url]`, and the options of `ObjectStoreFlags`. */
export function withObjectStoreFlags(command: Command): Command {
  return withClusterFlags(withSettingsOptions(command))
    .argument(
      '[url]',
      's3://BUCKET/PREFIX or file:///PATH (default: loggerhead.remote.url, or discovered from the brokers)',
    )
    .option('--endpoint <url>', 'S3 endpoint, for providers other than Amazon')
    .option('-t, --topic <name-or-id>', 'only this topic; may be repeated', collectRepeated, [])
}

/** Where a store is. A part that is not set is empty. */
export interface StoreAddress {
  readonly url: string
  readonly endpoint: string
}

/** Asks a broker for the address of its store. */
export async function objectStoreOfCluster(client: KafkaClient): Promise<StoreAddress> {
  await client.refresh([])
  const [nodeId] = client.view.brokers.keys()
  const found = await describeConfigs(client, { type: 'broker', name: String(nodeId) }, [
    URL_SETTING,
    ENDPOINT_SETTING,
  ])
  const valueIn = (name: string) => found.find(one => one.name === name)?.value ?? ''
  return { url: valueIn(URL_SETTING), endpoint: valueIn(ENDPOINT_SETTING) }
}

export async function requireObjectStoreOfCluster(client: KafkaClient): Promise<StoreAddress> {
  const address = await objectStoreOfCluster(client)
  if (address.url) return address
  throw new InputError(
    `the cluster has no object store: start it with remote.log.storage.system.enable=true and ${URL_SETTING}`,
  )
}

/** Opens the store that a command line names, and closes it after `use` has finished or failed. */
export async function withObjectStore<T>(
  { terminal, options }: CommandRun<ObjectStoreFlags>,
  url: string | undefined,
  use: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  if (url !== undefined) return withObjectStoreAt({ url, endpoint: '' }, options, use)
  // As for the other services, an option that names the cluster outranks the variables.
  const hasOnlyCluster =
    (options.brokers ?? options.profile) !== undefined && options.config.length + options.set.length === 0
  const configured = hasOnlyCluster ? '' : (await configFrom(options)).value(URL_SETTING)
  if (configured) return withObjectStoreAt({ url: configured, endpoint: '' }, options, use)
  if (!(await settingsFor(options, terminal)).namesCluster)
    throw new UsageError(
      "specify the object store by its URL, with the broker's settings (--config FILE), or with --brokers",
    )
  return withObjectStoreAt(await withClient({ terminal, options }, requireObjectStoreOfCluster), options, use)
}

/** The endpoint of `address` is only a default, because this machine may know that server by another name. */
export async function withObjectStoreAt<T>(
  address: StoreAddress,
  options: Omit<ObjectStoreFlags, 'topic'>,
  use: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  if (!parseObjectStoreUrl(address.url)) throw new UsageError(`the URL must be ${OBJECT_STORE_URL_FORMS}`)
  const given = withSettings(options, { [URL_SETTING]: address.url }, 'URL')
  const own = await configFrom(given)
  const endpoint = options.endpoint ?? (own.value(ENDPOINT_SETTING) ? '' : address.endpoint)
  const config = endpoint
    ? await configFrom(withSettings(given, { [ENDPOINT_SETTING]: endpoint }, '--endpoint'))
    : own
  const store = openConfiguredObjectStore(config, {
    ...nodeWorld(),
    clock: new NodeClock({ keepsAlive: true }),
  })
  try {
    return await use(store)
  } catch (error) {
    if (isUnreadable(error)) throw new InputError(`${error.message}: see loggerhead remote check`)
    throw error instanceof ObjectStoreError ? new InputError(error.message, { cause: error }) : error
  } finally {
    store.close()
  }
}

/**
 * Returns the topics that `--topic` names, or all. A name may have several ids, if its topic was deleted and
 * created again, or if clusters share the store.
 */
export async function chosenTopics(
  store: ObjectStore,
  { topic: wanted }: Pick<ObjectStoreFlags, 'topic'>,
): Promise<StoredTopic[]> {
  const topics = await listStoredTopics(store)
  const isMeant = ({ topicId, prefix }: StoredTopic, word: string) =>
    word === topicId || topicPrefix(word, topicId) === prefix
  const missing = wanted.find(word => !topics.some(topic => isMeant(topic, word)))
  if (missing === undefined)
    return topics.filter(topic => wanted.length === 0 || wanted.some(word => isMeant(topic, word)))
  const close = didYouMean(
    missing,
    topics.map(({ name }) => name),
  )
  throw new InputError(`${store.url} has no topic ${missing}${close || '; see loggerhead remote list'}`)
}

/** Returns the partitions of the chosen topics. */
export async function chosenPartitions(
  store: ObjectStore,
  options: Pick<ObjectStoreFlags, 'topic'>,
): Promise<StoredPartition[]> {
  const cache = new RemoteMetadataCache()
  const partitions: StoredPartition[][] = []
  for (const topic of await chosenTopics(store, options))
    partitions.push(await listStoredPartitions(store, topic, cache))
  return partitions.flat()
}
