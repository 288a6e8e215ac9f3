/**
 * Runs the brokers of a suite. Apache Kafka and Loggerhead get the same settings, and every node is both a
 * broker and a controller.
 */
import { pbkdf2Sync, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { AlterUserScramCredentials } from '../../src/protocol/messages/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../src/protocol/messages/describe-user-scram-credentials.ts'
import { findCoordinator } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import {
  type BrokerKind,
  type BrokerOptions,
  type BrokerProcess,
  createBroker,
} from '../../test/support/harness/broker.ts'
import { ask } from '../../test/support/harness/kraft-cluster.ts'
import { freePort, until } from '../../test/support/harness/process.ts'

export type NodeOptions = Pick<BrokerOptions, 'port' | 'listeners' | 'settings'>

/** Settings that enable ACLs, and allow everything that no ACL restricts. */
export const openAuthorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

/** Defaults of all suites. They include the settings that `createBroker` would give only to Apache Kafka. */
const equalSettings = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '10000',
}

/** Several JVMs share a small machine, so they skip the optimizing compiler. */
const env = { JDK_JAVA_OPTIONS: '-XX:TieredStopAtLevel=1 -XX:+ExitOnOutOfMemoryError' }

const START_MS = 600_000

export class Brokers {
  readonly #nodes: readonly BrokerProcess[]
  readonly #stopped = new Set<BrokerProcess>()

  private constructor(nodes: readonly BrokerProcess[]) {
    this.#nodes = nodes
  }

  /** Starts one node for each entry, with the ids 1, 2, 3 and so on. Their logs remain in `folder`. */
  static async start(kind: BrokerKind, folder: string, nodes: readonly NodeOptions[]): Promise<Brokers> {
    const controllerPorts = await Promise.all(nodes.map(() => freePort()))
    const create = async ({ listeners = [], settings, ...node }: NodeOptions, index: number) => {
      const port = node.port ?? (await freePort())
      const advertised = [`PLAINTEXT://127.0.0.1:${port}`, ...listeners].join(',')
      return createBroker(kind, {
        port,
        listeners,
        settings: { ...equalSettings, 'advertised.listeners': advertised, ...settings },
        env,
        startMs: START_MS,
        logFile: join(folder, `broker-${index + 1}.log`),
        ...(nodes.length > 1 && { member: { nodeId: index + 1, controllerPorts } }),
      })
    }
    const brokers = new Brokers(await Promise.all(nodes.map(create)))
    try {
      await Promise.all(brokers.#nodes.map(node => node.start()))
      await brokers.#whenServingGroups()
      return brokers
    } catch (error) {
      await brokers.remove()
      throw error
    }
  }

  get bootstrap(): string {
    return this.#nodes.map(({ bootstrap }) => bootstrap).join(',')
  }

  async stopNode(nodeId: number): Promise<void> {
    const node = this.#nodes[nodeId - 1]!
    this.#stopped.add(node)
    await node.stop()
  }

  async startNode(nodeId: number): Promise<void> {
    const node = this.#nodes[nodeId - 1]!
    if (this.#stopped.delete(node)) await node.start()
  }

  /** Starts the nodes that are down. Returns whether one of them had crashed, rather than been stopped. */
  async revive(): Promise<boolean> {
    const down = this.#nodes.filter(({ isRunning }) => !isRunning)
    const crashed = down.filter(node => !this.#stopped.delete(node))
    await Promise.all(down.map(node => node.start()))
    return crashed.length > 0
  }

  async createScramUser(name: string, password: string, bits: 256 | 512): Promise<void> {
    const [salt, iterations] = [randomBytes(16), 4096]
    const saltedPassword = pbkdf2Sync(password, salt, iterations, bits / 8, `sha${bits}`)
    const upsertions = [{ name, mechanism: bits === 256 ? 1 : 2, iterations, salt, saltedPassword }]
    const { results } = await ask(this.#nodes[0]!, AlterUserScramCredentials, 0, {
      deletions: [],
      upsertions,
    })
    if (results[0]!.errorCode !== 0) throw new Error(`cannot create ${name}: ${results[0]!.errorMessage}`)
    // Apache Kafka responds before its broker has applied the record.
    await until(`the user ${name}`, async () => {
      const described = await ask(this.#nodes[0]!, DescribeUserScramCredentials, 0, { users: [{ name }] })
      return described.results[0]?.errorCode === 0
    })
  }

  async remove(): Promise<void> {
    await Promise.all(this.#nodes.map(node => node.remove()))
  }

  /** Apache Kafka creates `__consumer_offsets` on demand, which the first test should not wait for. */
  async #whenServingGroups(): Promise<void> {
    const { host, port } = this.#nodes[0]!
    const connection = await Connection.open(host, port)
    const hasCoordinator = async () => (await findCoordinator(connection, 'warm-up')) === 0
    await until('a group coordinator', hasCoordinator, START_MS, 500).finally(() => connection.close())
  }
}
