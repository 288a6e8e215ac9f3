/**
 * The tests of librdkafka, whose sources are part of npm's @confluentinc/kafka-javascript, with the cluster
 * of its own CI: three nodes with racks and ACLs. A test here is one source file, such as `0081-admin`,
 * because librdkafka's runner selects tests by their number.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { cp, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { installLocked } from '../../../scripts/install-locked.ts'
import type { BrokerKind } from '../../../test/support/harness/broker.ts'
import { cacheFolder, ensureCached } from '../../../test/support/harness/cache-folder.ts'
import { kafkaVersion } from '../../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../../test/support/harness/process.ts'
import { Brokers, openAuthorizer } from '../brokers.ts'
import type { ClientSuite, TestSet } from '../client-suite.ts'
import { ensureKafkaHome } from '../kafka-home.ts'
import { parseLibrdkafka } from '../parsers.ts'

const version = '2.16.0'
const home = join(cacheFolder, 'client-suites', `librdkafka-${version}`)
const testsFolder = join(home, 'tests')

/** Each test names the scenario that it needs. The scenarios differ in whether topics are auto-created. */
const scenarios = ['default', 'noautocreate'] as const
type Scenario = (typeof scenarios)[number]

const settings = {
  ...openAuthorizer,
  'num.partitions': '4',
  'group.initial.rebalance.delay.ms': '3000',
  'group.share.min.record.lock.duration.ms': '1000',
  'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
  'share.coordinator.state.topic.replication.factor': '3',
  'share.coordinator.state.topic.min.isr': '2',
  'transaction.state.log.replication.factor': '3',
  'transaction.state.log.min.isr': '2',
}

/** With ACLs enabled, Apache Kafka elects a controller only if its nodes authenticate as a super user. */
const controllerLogin = {
  'super.users': 'User:controller',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.controller.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required' +
    ' username="controller" password="secret" user_controller="secret";',
}

export const librdkafka: ClientSuite = {
  name: 'librdkafka',
  version,
  async install() {
    const kafkaHome = await ensureKafkaHome()
    await ensureCached(home, partial => build(partial, kafkaHome))
    return scenarios.map(scenario => testSet(scenario, kafkaHome))
  },
}

async function build(folder: string, kafkaHome: string): Promise<void> {
  const compatTests = join(import.meta.dirname, '..', '..')
  if (!installLocked(compatTests, 'client-suites: installing clients (once)'))
    throw new Error('`npm ci` failed; its message is above')
  const client = join(compatTests, 'node_modules', '@confluentinc', 'kafka-javascript')
  const found = JSON.parse(readFileSync(join(client, 'package.json'), 'utf8')).librdkafka
  if (found !== version) throw new Error(`${client} contains librdkafka ${found}, but ${version} is pinned`)
  await cp(join(client, 'deps', 'librdkafka'), folder, { recursive: true })
  // Some tests skip themselves without RapidJSON, and others fail without zstd.
  const deps = join(folder, 'deps')
  const env = { ...process.env, CPATH: `${deps}/include`, LIBRARY_PATH: `${deps}/lib`, KAFKA_PATH: kafkaHome }
  const options = { cwd: folder, env, timeoutMs: 3_600_000 }
  const create = ['create', '-y', '-q', '--no-deps', '-p', deps, '-c', 'conda-forge', 'rapidjson', 'zstd']
  await runOrThrow('micromamba', create, options)
  const without = ['optimization', 'debug-symbols', 'curl', 'gssapi', 'lz4-ext']
  await runOrThrow(
    './configure',
    without.map(feature => `--disable-${feature}`),
    options,
  )
  for (const target of [['libs'], ['-C', 'tests', 'build', 'java']])
    await runOrThrow('make', [`-j${availableParallelism()}`, ...target], options)
}

function testSet(scenario: Scenario, kafkaHome: string): TestSet {
  const suffix = scenario === 'default' ? '' : ` (${scenario})`
  const node = (kind: BrokerKind, nodeId: number) => ({
    settings: {
      ...settings,
      ...(kind === 'kafka' && controllerLogin),
      'broker.rack': `RACK${nodeId}`,
      'auto.create.topics.enable': String(scenario === 'default'),
    },
  })
  return {
    tests: filesOf(scenario).map(file => `${file}${suffix}`),
    concurrency: 5,
    timeoutMs: 1_200_000,
    parse: parseLibrdkafka,
    async start(kind, folder) {
      const nodes = [1, 2, 3].map(nodeId => node(kind, nodeId))
      const brokers = await Brokers.start(kind, folder, nodes)
      const configuration = join(folder, 'test.conf')
      await writeFile(configuration, `bootstrap.servers=${brokers.bootstrap}\n`)
      const env = {
        BROKERS: brokers.bootstrap,
        // Extends the runner's own time limits, and turns its checks of timing into warnings.
        CI: 'true',
        KAFKA_PATH: kafkaHome,
        KAFKA_VERSION: kafkaVersion,
        LD_LIBRARY_PATH: `${home}/src:${home}/src-cpp:${home}/deps/lib`,
        RDKAFKA_TEST_CONF: configuration,
        TEST_SCENARIO: scenario,
      }
      // -L leaves out the tests that use no broker.
      const argv = [join(testsFolder, 'test-runner'), '-L'] as const
      return {
        brokers,
        command: test => ({ argv, cwd: testsFolder, env: { ...env, TESTS: test.slice(0, 4) } }),
      }
    },
  }
}

/** Returns the files that have a test for real brokers in this scenario, according to the table in test.c. */
function filesOf(scenario: Scenario): string[] {
  const entries = readFileSync(join(testsFolder, 'test.c'), 'utf8').split('{NULL}};')[0]!.split(' _TEST(')
  const numbers = entries
    .filter(entry => /^\d{4}_/.test(entry) && !/TEST_F_(?:LOCAL|MANUAL)|^\w+_mock,/.test(entry))
    .filter(entry => (/\.scenario = "(.*)"/.exec(entry)?.[1] ?? 'default').includes(scenario))
    .map(entry => entry.slice(0, 4))
  return readdirSync(testsFolder)
    .filter(file => /\.(?:c|cpp)$/.test(file) && numbers.includes(file.slice(0, 4)))
    .map(file => file.replace(/\.\w+$/, ''))
}
