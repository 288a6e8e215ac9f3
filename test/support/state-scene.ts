/** Starts a broker or a cluster with all services, for the probes in `state-probes.ts`. */
import { onTestFinished } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import type { World } from '../../src/base/world.ts'
import { freePorts } from '../../src/cli/local-cluster/free-ports.ts'
import { parseAddress } from '../../src/client/address.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { startEmbeddedBroker } from '../../src/embedded/embedded-broker.ts'
import type { BrokerOptions, EmbeddedBroker } from '../../src/index.ts'
import { SERVICES } from '../../src/services/index.ts'
import { guestbook } from '../sample-service/definition.ts'
import { RawClient } from './raw-client.ts'

/** A broker, alone or in a cluster, and the clients of a super user. */
export interface Scene {
  readonly broker: EmbeddedBroker
  readonly admin: KafkaClient
  readonly client: RawClient
  /** The login of the super user over HTTP. */
  readonly headers: Readonly<Record<string, string>>
  /** The ids and numbers that the probes got when they created their state. */
  readonly notes: Record<string, string | number>
  /** The URL of the sample service, if the broker has it. */
  readonly serviceAddress?: string | undefined
}

interface SceneOptions extends Partial<Pick<World, 'disk' | 'clock'>> {
  /** The folder that contains `data`, and the `archive` of tiered topics. Without it, pass a disk. */
  readonly folder?: string
  /** The notes of the scene that has created the state. Without them, the probes' topics are created. */
  readonly notes?: Scene['notes']
  readonly hasSample?: boolean
  /** Further settings of a single broker. */
  readonly config?: Readonly<Record<string, number | boolean>>
}

export const LOGIN = { mechanism: 'SCRAM-SHA-256', user: 'admin', password: 'secret' } as const

export function optionsOf({ folder, notes }: SceneOptions) {
  return {
    ...(folder && { dataDir: `${folder}/data` }),
    ...(!notes && { topics: ['orders', 'payments', 'doomed', 'guestbook'], buckets: ['uploads', 'doomed'] }),
    dev: true,
    kv: true,
    schemaRegistry: true,
    events: true,
    s3: true,
    volumes: true,
    files: true,
    console: true,
    users: { [LOGIN.user]: LOGIN.password },
    extraConfig: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      // Clients of NBD and NFS have no login.
      'super.users': 'User:admin;User:ANONYMOUS',
      'delegation.token.secret.key': 'secret',
      'offsets.topic.num.partitions': 2,
      'transaction.state.log.num.partitions': 1,
      'share.coordinator.state.topic.num.partitions': 1,
      'remote.log.storage.system.enable': true,
      'loggerhead.remote.url': `file://${folder ?? ''}/archive`,
      'loggerhead.remote.upload.interval.ms': 0,
      'remote.log.manager.task.interval.ms': 200,
      'log.retention.check.interval.ms': 200,
      'loggerhead.certificates.source': 'cluster',
      'loggerhead.certificates.passphrase': 'a passphrase for tests',
    },
  } satisfies BrokerOptions
}

export async function openBroker(options: SceneOptions): Promise<Scene> {
  const { folder, notes, hasSample, config, ...replaced } = options
  const world = { ...nodeWorld(), ...replaced, logger: silentLogger }
  const serviceAddress = hasSample ? `http://127.0.0.1:${(await freePorts(world.network, 1))[0]}` : undefined
  const { extraConfig, ...rest } = optionsOf(options)
  const sample = serviceAddress && { 'loggerhead.guestbook.listeners': serviceAddress }
  const broker = await startEmbeddedBroker(
    { ...rest, host: '127.0.0.1', extraConfig: { ...extraConfig, ...sample, ...config } },
    { ...world, services: hasSample ? [...SERVICES, guestbook] : SERVICES },
  )
  onTestFinished(() => broker.close())
  return { ...(await enter(broker, notes)), serviceAddress }
}

/** Connects the clients of a scene to a broker. */
export async function enter(broker: EmbeddedBroker, notes: Scene['notes'] = {}): Promise<Scene> {
  const bootstrap = [parseAddress(broker.address)!]
  const admin = new KafkaClient({ bootstrap, world: nodeWorld(), login: LOGIN, timeoutMs: 30_000 })
  const client = await RawClient.connect(broker.port)
  onTestFinished(async () => void (await Promise.all([admin.close(), client.close()])))
  await client.logIn(LOGIN)
  const headers = { authorization: `Basic ${btoa(`${LOGIN.user}:${LOGIN.password}`)}` }
  return { broker, admin, client, headers, notes }
}
