/** `loggerhead remote mount`: creates read-only topics that show those in another cluster's store. */
import type { Command } from 'commander'
import type { ObjectStore } from '../../../base/objects/object-store.ts'
import { describeConfigs } from '../../../client/admin/configs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { createTopics, growTopics } from '../../../client/topics.ts'
import { MOUNT_SOURCE } from '../../../cluster/metadata/tier-table.ts'
import { listStoredPartitions, newestManifest, type StoredTopic } from '../../../tiering/format/catalog.ts'
import { RemoteMetadataCache } from '../../../tiering/format/remote-partition.ts'
import { withClient } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { parseCount } from '../../numbers.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import type { Terminal } from '../../terminal.ts'
import {
  chosenTopics,
  type ObjectStoreFlags,
  withObjectStore,
  withObjectStoreFlags,
} from './object-store-flags.ts'

interface MountOptions extends ObjectStoreFlags {
  as?: string
  replicas?: string
}

export function registerMount(remote: Command, terminal: Terminal): void {
  const command = remote
    .command('mount')
    .description("mount topics from another cluster's object store, read-only")
  withObjectStoreFlags(command)
    .option('--as <name>', 'name of the mounted topic (default: the original name)')
    .option('--replicas <count>', "replication factor (default: the broker's)")
    .action((url: string | undefined, options: MountOptions) =>
      withObjectStore({ terminal, options }, url, async store => {
        if (options.topic.length === 0) throw new UsageError('specify the topics to mount with --topic')
        const topics = await chosenTopics(store, options)
        const twins = topics.filter(({ name }) => topics.filter(one => one.name === name).length > 1)
        if (twins[0])
          throw new InputError(
            `several topics are named ${twins[0].name}; choose one by its id, as loggerhead remote list shows it`,
          )
        if (options.as !== undefined && topics.length > 1)
          throw new UsageError('--as requires exactly one topic')
        await withClient({ terminal, options }, async client => {
          const outcomes = []
          for (const topic of topics) outcomes.push(await mount(client, store, topic, options))
          await printOutcomes({ terminal, options }, outcomes, { kind: 'topic', done: 'OK' })
        })
      }),
    )
}

/** Creates the mount. If it exists, adds the partitions that its source has got since. */
async function mount(client: KafkaClient, store: ObjectStore, topic: StoredTopic, options: MountOptions) {
  let [name, partitions] = [options.as ?? topic.name, 0]
  for (const { archive } of await listStoredPartitions(store, topic, new RemoteMetadataCache())) {
    const manifest = await newestManifest(archive)
    name = options.as ?? manifest?.topic ?? name
    partitions = Math.max(partitions, manifest?.partitionCount ?? 0)
  }
  if (partitions === 0) throw new InputError(`${topic.name} has no complete upload in ${store.url}`)
  const url = `${store.url}/${topic.prefix.slice(0, -1)}`
  const configs = new Map([
    ['remote.storage.enable', 'true'],
    [MOUNT_SOURCE, url],
  ])
  const replicationFactor = options.replicas === undefined ? -1 : parseCount(options.replicas, '--replicas')
  const { error } = (await createTopics(client, [{ name, partitions, replicationFactor, configs }]))[0]!
  if (error?.error !== 'TOPIC_ALREADY_EXISTS') return { name, error }
  const [present] = await describeConfigs(client, { type: 'topic', name }, [MOUNT_SOURCE])
  if (present?.value !== url) return { name, error }
  if ((await client.requireTopic(name)).partitions.length >= partitions) return { name, error: undefined }
  return { name, error: (await growTopics(client, new Map([[name, partitions]])))[0]!.error }
}
