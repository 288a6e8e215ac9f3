/**
 * Makes the admin requests that well-known programs for Kafka make with the Java client. One Java process for
 * each broker makes the requests of all programs. Each scenario reads its own line of the output.
 */
import { fileURLToPath } from 'node:url'
import type { BrokerKind, Endpoint } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'

const program = fileURLToPath(new URL('AdminCalls.java', import.meta.url))

interface Line {
  scenario: string
  answer?: unknown
  error?: string
}

const outputs = new Map<BrokerKind, Promise<Line[]>>()

async function play({ bootstrap }: Endpoint): Promise<Line[]> {
  await ensureKafkaJars()
  const stdout = await runOrThrow('java', javaArguments(program, [bootstrap]), { timeoutMs: 180_000 })
  const lines = stdout.split('\n').filter(line => line.startsWith('{'))
  return lines.map(line => JSON.parse(line) as Line)
}

async function answerOf(endpoint: Endpoint, title: string): Promise<unknown> {
  let output = outputs.get(endpoint.kind)
  if (!output) {
    output = play(endpoint)
    outputs.set(endpoint.kind, output)
  }
  const line = (await output).find(({ scenario }) => scenario === title)
  if (!line) throw new Error(`AdminCalls.java did not play "${title}"`)
  if (line.error) throw new Error(line.error)
  return line.answer
}

const scenarios = [
  'a console such as Redpanda Console',
  'a console such as kafka-ui',
  'a stream processor such as ksqlDB or Kafka Streams',
  'a database such as Materialize',
  'a replicator such as MirrorMaker 2',
  'a connector runtime such as Kafka Connect',
  'an exporter such as kafka_exporter or kminion',
  'a schema registry',
  'an operator of one broker',
  'a console that asks for an unknown share group',
]

const timeoutMs = 200_000

suite('java admin', scenario => {
  for (const title of scenarios) scenario(title, fixture => answerOf(fixture, title), { timeoutMs })
})
