/**
 * `loggerhead run`: starts a broker for one command, and stops it when the command has ended. The broker logs
 * nothing by default, so the output and the exit code are those of the command.
 */

import { type Command, Option } from 'commander'
import { accountVariables } from '../../base/node/file-owner.ts'
import { ProgramError, runInForeground } from '../../base/node/foreground-process.ts'
import { threadWorld } from '../../base/node/threads/blocking-channel.ts'
import { processUserId } from '../../base/runtime.ts'
import type { BrokerOptions } from '../../embedded/broker-options.ts'
import type { ClusterOptions } from '../../embedded/cluster-options.ts'
import { RemoteBrokers } from '../../embedded/remote/remote-brokers.ts'
import type { NewTopic } from '../../embedded/topics.ts'
import { UsageError } from '../failure.ts'
import { asRootOption, type RootOptions, startAsBrokerUser } from '../leave-root.ts'
import { parseCount, parseNonNegative } from '../numbers.ts'
import { printResult } from '../output/results.ts'
import { collectRepeated, parsePair } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'

interface RunOptions extends RootOptions {
  topic: string[]
  set: string[]
  user: string[]
  nodes?: string
  port?: string
  kafkaVersion?: string
  kv?: string | true
  schemaRegistry?: string | true
  events?: string | true
  s3?: string | true
  volumes?: string | true
  files?: string | true
  console?: string | true
  bucket: string[]
  data?: string
  logLevel?: BrokerOptions['logLevel']
  json?: boolean
}

/** The variables that would lead our own commands from this broker to another cluster. */
const OF_OTHER_CLUSTERS = [
  'LOGGERHEAD_PROFILE',
  'LOGGERHEAD_COMMAND_CONFIG',
  'LOGGERHEAD_SCHEMA_REGISTRY_URL',
  'LOGGERHEAD_EVENTS_URL',
  'LOGGERHEAD_HTTP_URL',
]

const examples = `
The broker's address is passed in KAFKA_BROKERS, KAFKA_BOOTSTRAP_SERVERS and LOGGERHEAD_BROKERS.
connectBroker() uses LOGGERHEAD_CONTROL to read records, inject faults and reset the broker.
With --kv, ETCDCTL_ENDPOINTS is the URL of the key-value store.
With --schema-registry, SCHEMA_REGISTRY_URL and LOGGERHEAD_SCHEMA_REGISTRY_URL are the URL of the registry.
With --events, LOGGERHEAD_EVENTS_URL is the URL of the event bus.
With --s3 or --bucket, AWS_ENDPOINT_URL_S3, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are set.
With --console, LOGGERHEAD_HTTP_URL is the URL for loggerhead volume and loggerhead files.
LOGGERHEAD_PROFILE and the other Loggerhead variables that select a cluster are unset.

Examples:
  loggerhead run -- npm test
  loggerhead run --topic orders:3 --topic invoices -- npx playwright test
  loggerhead run --port 9092 -- pytest
  loggerhead run --nodes 3 -- go test ./...`

export function register(program: Command, terminal: Terminal): void {
  program
    .enablePositionalOptions()
    .command('run')
    .description('run a command, such as your tests, with a temporary broker')
    .argument('<command...>', 'the program and its arguments')
    .passThroughOptions()
    .option(
      '-t, --topic <name[:partitions]>',
      'create a topic, and recreate it after each reset; may be repeated',
      collectRepeated,
      [],
    )
    .option('-s, --set <name=value>', 'override a setting; may be repeated', collectRepeated, [])
    .option(
      '--user <name:password>',
      'require authentication, and create this user; may be repeated',
      collectRepeated,
      [],
    )
    .option('--nodes <count>', 'run a cluster of this many brokers')
    .option('-p, --port <port>', 'listen on this port (default: any free port)')
    .option('--kafka-version <release>', 'expose only the APIs of this Apache Kafka version, such as 3.6')
    .option('--kv [port]', 'serve the etcd API, on this port or any free port')
    .option('--schema-registry [port]', 'serve the schema registry, on this port or any free port')
    .option('--events [port]', 'serve the event bus, on this port or any free port')
    .option('--s3 [port]', 'serve the S3 API, on this port or any free port')
    .option(
      '--bucket <name>',
      'create a bucket, and recreate it after each reset; may be repeated',
      collectRepeated,
      [],
    )
    .option('--volumes [port]', 'serve volumes over NBD, on this port or any free port')
    .option('--files [port]', 'serve file systems over NFS, on this port or any free port')
    .option('--console [port]', 'serve the console, health checks and metrics, on this port or any free port')
    .option('-d, --data <dir>', 'store data in this directory (default: in memory)')
    .addOption(
      new Option('--log-level <level>', 'enable broker logging at this level').choices([
        'debug',
        'info',
        'warn',
        'error',
      ]),
    )
    .option('--json', "print the result as JSON, and the command's output on standard error")
    .addOption(asRootOption())
    .addHelpText('after', examples)
    .action((command: string[], options: RunOptions) => run(command, options, terminal))
}

async function run(command: readonly string[], options: RunOptions, terminal: Terminal): Promise<void> {
  const { data } = options
  const caller = processUserId()
  // An embedded cluster has its files only in the folders of its nodes.
  if (data !== undefined) await startAsBrokerUser({ terminal, options }, [data, `${data}/1`])
  const type = options.nodes === undefined ? 'broker' : 'cluster'
  const broker = await new RemoteBrokers(threadWorld()).start(type, brokerOptionsOf(options)).catch(error => {
    // The error has lost its class on the way from the thread. Its message says what to change.
    throw new UsageError(error.message)
  })
  const env = {
    ...Object.fromEntries(OF_OTHER_CLUSTERS.map(name => [name, undefined])),
    // Programs such as npm fail if they cannot write to their home folder.
    ...(processUserId() !== caller && accountVariables()),
    ...broker.env,
  }
  try {
    const exitCode = await runInForeground(command, env, options.json ? 'stderr' : 'stdout')
    terminal.exit(exitCode)
    await printResult(
      { terminal, options },
      { command, exitCode, brokers: broker.env.KAFKA_BROKERS!.split(',') },
      () => [],
    )
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error
    terminal.note(error.message)
    terminal.exit(error.code!)
  } finally {
    await broker.close()
  }
}

function brokerOptionsOf(options: RunOptions): ClusterOptions {
  const { topic, set, user, nodes, port, kv, schemaRegistry, events, s3, bucket, data, logLevel } = options
  return {
    control: true,
    topics: topic.map(parseTopic),
    config: Object.fromEntries(set.map(pair => parsePair(pair, '--set'))),
    ...(user.length > 0 && { users: Object.fromEntries(user.map(parseUser)) }),
    ...(nodes !== undefined && { nodes: parseCount(nodes, '--nodes') }),
    ...(port !== undefined && { port: parseNonNegative(port, '--port') }),
    kafkaVersion: options.kafkaVersion,
    kv: parseOptionalPort(kv, '--kv'),
    schemaRegistry: parseOptionalPort(schemaRegistry, '--schema-registry'),
    events: parseOptionalPort(events, '--events'),
    s3: s3 === undefined ? bucket.length > 0 : parseOptionalPort(s3, '--s3'),
    buckets: bucket,
    volumes: parseOptionalPort(options.volumes, '--volumes'),
    files: parseOptionalPort(options.files, '--files'),
    ...(options.console !== undefined && { console: parseOptionalPort(options.console, '--console') }),
    ...(data !== undefined && { dataDir: data }),
    ...(logLevel !== undefined && { logLevel }),
  }
}

function parseOptionalPort(value: string | true | undefined, flag: string): number | boolean {
  return typeof value === 'string' ? parseNonNegative(value, flag) : value === true
}

function parseUser(text: string): [name: string, password: string] {
  const [name, password] = text.split(/:(.*)/s)
  if (!name || !password) throw new UsageError('--user must be name:password')
  return [name, password]
}

function parseTopic(text: string): NewTopic {
  const [name, partitions] = text.split(/:(.*)/) as [string, string?]
  return partitions === undefined
    ? { name }
    : { name, partitions: parseCount(partitions, `--topic ${name}:`) }
}
