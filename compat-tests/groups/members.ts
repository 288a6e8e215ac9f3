/**
 * Clients that join a group in a process of their own, so that a test can kill them. They print a line for
 * each record that they read.
 */
import { fileURLToPath } from 'node:url'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { toolArguments } from '../../test/support/harness/kafka-jars.ts'

export interface Sighting {
  partition: number
  offset: number
  value: string
}

/**
 * A client under test. `command` returns the command that runs a group member, and `read` parses a line of
 * its output.
 */
export interface Client {
  command(endpoint: Pick<Endpoint, 'bootstrap'>, group: string, topic: string): [string, string[]]
  read(line: string): Sighting | undefined
  /**
   * Reason why this client may read a record again although its offset was already committed. The client does
   * the same with Apache Kafka.
   */
  repeats?: string
}

const here = fileURLToPath(new URL('.', import.meta.url))

function readPlain(line: string): Sighting | undefined {
  const [partition, offset, value] = line.split(' ')
  return value === undefined ? undefined : { partition: Number(partition), offset: Number(offset), value }
}

function readVerifiable(line: string): Sighting | undefined {
  if (!line.includes('"record_data"')) return undefined
  const { partition, offset, value } = JSON.parse(line) as Sighting
  return { partition, offset, value }
}

const kcat = (strategy: string): Client => ({
  read: readPlain,
  command: ({ bootstrap }, group, topic) => {
    const settings = [
      'auto.offset.reset=earliest',
      'auto.commit.interval.ms=100',
      'session.timeout.ms=6000',
      'heartbeat.interval.ms=300',
      `partition.assignment.strategy=${strategy}`,
    ].flatMap(setting => ['-X', setting])
    return ['kcat', ['-b', bootstrap, '-G', group, '-q', '-u', '-E', '-f', '%p %o %s\n', ...settings, topic]]
  },
})

const java = (assignor: string): Client => ({
  command: ({ bootstrap }, group, topic) => [
    'java',
    toolArguments('kafka-verifiable-consumer', [
      ...['--bootstrap-server', bootstrap, '--topic', topic, '--group-id', group, '--verbose'],
      ...['--session-timeout', '6000', '--reset-policy', 'earliest'],
      ...['--assignment-strategy', `org.apache.kafka.clients.consumer.${assignor}`],
    ]),
  ],
  read: readVerifiable,
})

const script = (file: string): Client => ({
  read: readPlain,
  command: ({ bootstrap }, group, topic) => [process.execPath, [`${here}/${file}`, bootstrap, group, topic]],
})

export const clients: Record<string, Client> = {
  kafkajs: script('kafkajs-member.ts'),
  platformatic: {
    ...script('platformatic-member.ts'),
    repeats: 'after a rebalance it fetches from offsets before its last commits, with Kafka too',
  },
  'kcat, range': kcat('range'),
  'kcat, cooperative-sticky': kcat('cooperative-sticky'),
  'java, range': java('RangeAssignor'),
  'java, cooperative-sticky': java('CooperativeStickyAssignor'),
}
