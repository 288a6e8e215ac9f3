/**
 * Runs the scenarios of the Java client. A single Java process runs all scenarios against a broker, because
 * starting a process takes longer than most scenarios. Each scenario reads its own line of the output.
 */
import { fileURLToPath } from 'node:url'
import type { BrokerKind, Endpoint } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'

const program = fileURLToPath(new URL('Scenarios.java', import.meta.url))

interface Line {
  scenario: string
  answer?: unknown
  error?: string
}

const outputs = new Map<BrokerKind, Promise<Map<string, Line>>>()

function play({ kind, bootstrap }: Endpoint): Promise<Map<string, Line>> {
  const known = outputs.get(kind)
  if (known) return known
  const output = ensureKafkaJars().then(async () => {
    const args = javaArguments(program, [bootstrap])
    const stdout = await runOrThrow('java', args, { timeoutMs: 300_000 })
    const lines = stdout.split('\n').filter(line => line.startsWith('{'))
    return new Map(lines.map(line => JSON.parse(line) as Line).map(line => [line.scenario, line]))
  })
  outputs.set(kind, output)
  return output
}

async function answerOf(endpoint: Endpoint, scenario: string): Promise<unknown> {
  const line = (await play(endpoint)).get(scenario)
  if (!line) throw new Error(`Scenarios.java did not play "${scenario}"`)
  if (line.error) throw new Error(line.error)
  return line.answer
}

const scenarios = [
  'creates, describes, extends and deletes topics',
  'reports errors for invalid topics',
  'describes every setting of a topic',
  'describes the cluster',
  ...['none', 'gzip', 'snappy', 'lz4', 'zstd'].map(
    codec => `writes and reads records compressed with ${codec}`,
  ),
  'keeps headers, nulls, timestamps and leader epochs',
  'cannot write records that are too large',
  'learns which records of a batch are invalid',
  'keeps the order of an idempotent producer with five requests in flight',
  'finds the first and last offsets, and offsets by time',
  'seeks into a batch, and reads an offset out of range',
  'deletes records',
  'keeps committed offsets with metadata and epoch',
  'lists, describes, alters and deletes groups',
  'finds directories, producers, quorum and features',
  'elects leaders and moves replicas on a single broker',
  'deletes offsets of a group',
  ...['Range', 'RoundRobin', 'Sticky', 'CooperativeSticky'].map(
    name => `assigns partitions with the ${name} assignor`,
  ),
  'keeps the partitions of a static member during a restart',
  'fences a static member when another one takes its name',
  'subscribes to topics by pattern',
]

const timeoutMs = 300_000

suite('java', scenario => {
  for (const title of scenarios) scenario(title, fixture => answerOf(fixture, title), { timeoutMs })
})
