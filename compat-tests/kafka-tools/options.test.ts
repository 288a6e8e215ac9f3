/** Runs Kafka's command-line tools with the less common options that scripts and operators use. */
import { expect } from 'vitest'
import type { Tool } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'
import { runTool } from '../support/tool-machine.ts'
import { type Answer, createTopic, tool, withFile } from './tool.ts'

const timeoutMs = 120_000

/** Creates a topic, and writes `count` records to it with Kafka's console producer. */
async function fill(bootstrap: string, topic: string, count: number): Promise<void> {
  await createTopic(bootstrap, topic)
  const lines = Array.from({ length: count }, (_, index) => `line ${index}\n`).join('')
  await tool('kafka-console-producer', bootstrap, ['--topic', topic], lines)
}

async function joinAndRead(bootstrap: string, topic: string, group: string, count: number): Promise<void> {
  const args = ['--topic', topic, '--group', group, '--from-beginning', '--max-messages', String(count)]
  expect((await tool('kafka-console-consumer', bootstrap, args)).rows).toHaveLength(count)
}

/**
 * Calls `run` with each list of arguments, one call after another. Returns the results with the same keys as
 * in `calls`.
 */
async function all(
  calls: Record<string, readonly string[]>,
  run: (args: readonly string[]) => Promise<unknown>,
): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {}
  for (const [title, args] of Object.entries(calls)) answers[title] = await run(args)
  return answers
}

/**
 * Returns the exit code, and the rows that contain `name`, sorted. Other rows are about topics of other
 * scenarios.
 */
const own = ({ code, rows }: Answer, name: string) => ({
  code,
  rows: rows.filter(row => row.some(word => word.includes(name))).sort(),
})

suite('kafka-tools options', scenario => {
  scenario(
    'kafka-topics filters, checks and assigns',
    async ({ bootstrap, name }) => {
      const topics = async (...args: string[]) => {
        const { code, rows } = await tool('kafka-topics', bootstrap, args)
        // After a failure only the exit code is compared, because the error messages of the brokers differ.
        return code === 0 ? { code, rows } : { code, rows: [] }
      }
      const of = (topic: string, ...args: string[]) => topics('--topic', topic, ...args)
      const [plain, assigned] = [name('plain'), name('assigned')]
      await createTopic(bootstrap, plain, '--partitions', '2', '--config', 'segment.ms=70000')
      await createTopic(bootstrap, assigned, '--replica-assignment', '1,1')
      const answers: Record<string, unknown> = {
        ifNotExists: await of(plain, '--create', '--if-not-exists'),
        twoReplicas: await of(name('two'), '--create', '--replication-factor', '2'),
        wrongConfig: await of(name('wrong'), '--create', '--config', 'no.such=1'),
        wrongName: await of('a/b', '--create'),
        pattern: own(await of(`${name()}-(plain|assigned)`, '--list'), name()),
        withoutInternal: (await topics('--list', '--exclude-internal')).rows
          .flat()
          .includes('__consumer_offsets'),
        overridden: own(await topics('--describe', '--topics-with-overrides', '--topic', plain), name()).code,
      }
      for (const state of ['under-replicated', 'unavailable', 'under-min-isr', 'at-min-isr'])
        answers[state] = await of(plain, '--describe', `--${state}-partitions`)
      const paged = await of(plain, '--describe', '--partition-size-limit-per-response', '1')
      const id = (await topics('--describe', '--topic', plain)).rows.length
      return {
        ...answers,
        paged: paged.rows.slice(1),
        id,
        extended: await of(assigned, '--alter', '--partitions', '3', '--replica-assignment', '1,1,1'),
        shrunk: await of(assigned, '--alter', '--partitions', '1'),
        unknown: await of(name('none'), '--alter', '--partitions', '2'),
        ifExists: await of(name('none'), '--alter', '--if-exists', '--partitions', '2'),
        deleteIfExists: await of(name('none'), '--delete', '--if-exists'),
        deleteUnknown: await of(name('none'), '--delete'),
        deleted: await of(`${name()}-.*`, '--delete'),
      }
    },
    { timeoutMs },
  )

  scenario(
    'kafka-get-offsets asks for every kind of offset',
    async ({ bootstrap, name }) => {
      await fill(bootstrap, name(), 5)
      // This topic is used for `max-timestamp`. It has only one record. With several records, the clock would
      // decide which one has the largest timestamp.
      await fill(bootstrap, name('one'), 1)
      const offsets = async (args: readonly string[]) =>
        own(await tool('kafka-get-offsets', bootstrap, args), name())
      const topic = ['--topic', name()]
      return all(
        {
          latest: [...topic, '--time', 'latest'],
          earliest: [...topic, '--time', 'earliest'],
          largest: ['--topic', name('one'), '--time', 'max-timestamp'],
          local: [...topic, '--time', 'earliest-local'],
          tiered: [...topic, '--time', 'latest-tiered'],
          byTime: [...topic, '--time', '1000'],
          future: [...topic, '--time', '99999999999999'],
          partitions: [...topic, '--partitions', '0'],
          topicPartitions: ['--topic-partitions', `${name()}:0-1`],
          pattern: ['--topic-partitions', `${name()}.*:0`, '--exclude-internal-topics'],
          unknown: ['--topic', name('none')],
        },
        offsets,
      )
    },
    { timeoutMs },
  )

  scenario(
    'kafka-consumer-groups resets offsets in every way',
    async ({ bootstrap, name }) => {
      const [topic, group] = [name(), name('group')]
      await fill(bootstrap, topic, 20)
      await joinAndRead(bootstrap, topic, group, 20)
      const groups = async (args: readonly string[]) =>
        own(await tool('kafka-consumer-groups', bootstrap, [...args, '--group', group]), topic)
      const reset = (...args: string[]) => groups(['--reset-offsets', ...args])
      const on = ['--topic', topic, '--execute']
      const answers = await all(
        {
          toOffset: ['--to-offset', '7', ...on],
          current: ['--to-current', ...on],
          shift: ['--shift-by', '2', ...on],
          beyond: ['--shift-by', '100', ...on],
          below: ['--to-offset', '-5', ...on],
          past: ['--to-datetime', '2020-01-01T00:00:00.000', ...on],
          future: ['--to-datetime', '2200-01-01T00:00:00.000', ...on],
          duration: ['--by-duration', 'P1D', ...on],
          latest: ['--to-latest', '--all-topics', '--execute'],
          partition: ['--to-earliest', '--topic', `${topic}:0`, '--execute'],
          planned: ['--to-latest', '--topic', topic, '--dry-run'],
          unplanned: ['--to-offset', '3', '--topic', topic],
          unknownTopic: ['--to-earliest', '--topic', name('none'), '--execute'],
        },
        args => reset(...args),
      )
      // `--export` prints lines that an operator can save to a file. `--from-file` reads such a file.
      const exported = (
        await tool('kafka-consumer-groups', bootstrap, [
          ...['--reset-offsets', '--group', group, '--to-offset', '4', '--topic', topic, '--export'],
        ])
      ).rows
      const imported = await withFile(`"${topic}",0,11\n`, path => reset('--from-file', path, '--execute'))
      return { answers, exported, imported, described: await groups(['--describe']) }
    },
    { timeoutMs },
  )

  scenario(
    'kafka-consumer-groups lists, describes and deletes with every filter',
    async ({ bootstrap, name }) => {
      const [topic, group] = [name(), name('group')]
      await fill(bootstrap, topic, 3)
      await joinAndRead(bootstrap, topic, group, 3)
      const groups = async (args: readonly string[]) => {
        const answer = own(await tool('kafka-consumer-groups', bootstrap, args), name())
        // The address of the coordinator is removed, because it differs between the brokers.
        return { ...answer, rows: answer.rows.map(row => row.filter(word => !word.startsWith('127.0.0.1:'))) }
      }
      const answers = await all(
        {
          state: ['--list', '--state'],
          stable: ['--list', '--state', 'Stable'],
          empty: ['--list', '--state', 'empty,dead'],
          type: ['--list', '--type'],
          consumerType: ['--list', '--type', 'consumer'],
          classicType: ['--list', '--type', 'classic', '--state'],
          offsets: ['--describe', '--group', group, '--offsets', '--verbose'],
          members: ['--describe', '--group', group, '--members', '--verbose'],
          ofState: ['--describe', '--group', group, '--state', '--verbose'],
          unknown: ['--describe', '--group', name('none')],
          forgotten: ['--delete-offsets', '--group', group, '--topic', `${topic}:0`],
          left: ['--describe', '--group', group],
          deleted: ['--delete', '--group', group, '--group', name('none')],
        },
        groups,
      )
      // The tool fails if a group of another suite is deleted while the tool runs. The scenario then runs the
      // tool again.
      const described = await until('all groups to be described', async () => {
        const answer = await groups(['--describe', '--all-groups', '--state'])
        return answer.code === 0 && answer
      })
      const byGroups = own(await tool('kafka-groups', bootstrap, ['--list']), name())
      return { answers, described, byGroups }
    },
    { timeoutMs },
  )

  scenario(
    'kafka-client-metrics sets, lists, describes and deletes subscriptions',
    async ({ bootstrap, name }) => {
      const metrics = async (args: readonly string[]) =>
        own(await tool('kafka-client-metrics', bootstrap, args), name())
      const set = [
        '--alter',
        '--name',
        name(),
        '--metrics',
        'org.apache.kafka.producer.',
        '--interval',
        '60000',
      ]
      return all(
        {
          altered: [...set, '--match', 'client_id=nobody'],
          listed: ['--list'],
          described: ['--describe', '--name', name()],
          deleted: ['--delete', '--name', name()],
          gone: ['--describe', '--name', name()],
          wrong: ['--alter', '--name', name(), '--interval', '1'],
        },
        metrics,
      )
    },
    { timeoutMs },
  )

  scenario(
    'kafka-console-consumer and -producer accept patterns, deserializers and settings',
    async ({ bootstrap, name }) => {
      const [one, two] = [name('one'), name('two')]
      for (const topic of [one, two]) await createTopic(bootstrap, topic)
      const produce = (topic: string, input: string, ...args: string[]) =>
        tool('kafka-console-producer', bootstrap, ['--topic', topic, ...args], input).then(({ code }) => code)
      const keyed = ['--reader-property', 'parse.key=true', '--reader-property', 'key.separator=:']
      const produced = [
        await produce(one, 'a:1\nb:2\n', ...keyed, '--sync', '--command-property', 'acks=1'),
        await produce(
          two,
          'c:3\n',
          ...keyed,
          '--batch-size',
          '1',
          '--timeout',
          '5',
          '--max-block-ms',
          '5000',
        ),
        await produce(two, 'without a separator\n', ...keyed),
        await produce(two, 'kept\n', ...keyed, '--reader-property', 'ignore.error=true'),
      ]
      const consume = async (args: readonly string[]) => {
        const { code, rows } = await tool('kafka-console-consumer', bootstrap, args)
        return { code, rows: rows.sort() }
      }
      const ends = (count: number) => ['--from-beginning', '--max-messages', String(count)]
      const print = [
        '--formatter-property',
        'print.key=true',
        '--formatter-property',
        'print.timestamp=false',
      ]
      const answers = await all(
        {
          pattern: ['--include', `${name()}-.*`, ...ends(4), ...print],
          committed: ['--topic', one, '--isolation-level', 'read_committed', ...ends(2)],
          longs: [
            ...['--topic', one, ...ends(1), '--timeout-ms', '4000', '--skip-message-on-error'],
            ...['--value-deserializer', 'org.apache.kafka.common.serialization.LongDeserializer'],
          ],
          settings: ['--topic', two, ...ends(1), '--command-property', 'max.poll.records=1'],
          timeout: ['--topic', one, '--timeout-ms', '300'],
        },
        consume,
      )
      return { produced, answers }
    },
    { timeoutMs },
  )

  scenario(
    'kafka-console-consumer reads committed offsets from their internal topic',
    async ({ bootstrap, name }) => {
      const [topic, group] = [name(), name('group')]
      await fill(bootstrap, topic, 2)
      await joinAndRead(bootstrap, topic, group, 2)
      const formatter = 'org.apache.kafka.tools.consumer.OffsetsMessageFormatter'
      const args = [
        '--topic',
        '__consumer_offsets',
        '--from-beginning',
        '--timeout-ms',
        '3000',
        '--formatter',
        formatter,
      ]
      const { rows } = await tool('kafka-console-consumer', bootstrap, args)
      const record = /\{"key":\{[^{}]*\{[^{}]*\}\},"value":(?:null|\{[^{}]*\{[^{}]*\}\})\}/g
      const records = rows.flatMap(row => row.join(' ').match(record) ?? [])
      return records
        .filter(line => line.includes(`"${group}"`))
        .map(line => {
          const { key, value } = JSON.parse(line) as {
            key: { type: number; data: object }
            value: { version: number; data: { offset: number; metadata: string } } | null
          }
          return { key, version: value?.version, offset: value?.data.offset, metadata: value?.data.metadata }
        })
    },
    { timeoutMs },
  )

  scenario(
    'the performance tools accept their options',
    async ({ bootstrap, name }) => {
      await createTopic(bootstrap, name())
      const produce = ['--topic', name(), '--num-records', '2000', '--throughput', '50000']
      const run = (what: Tool, ...args: string[]) => tool(what, bootstrap, args)
      const payload = await withFile('one\ntwo\n', path =>
        run('kafka-producer-perf-test', ...produce, '--payload-file', path, '--warmup-records', '100'),
      )
      const settings = await run(
        'kafka-producer-perf-test',
        ...[...produce, '--record-size', '50', '--command-property', 'acks=1', '--print-metrics'],
      )
      const consumed = await run(
        'kafka-consumer-perf-test',
        ...[
          '--topic',
          name(),
          '--num-records',
          '4000',
          '--timeout',
          '20000',
          '--show-detailed-stats',
          '--group',
          name(),
        ],
      )
      const latency = await run(
        'kafka-e2e-latency',
        ...['--topic', name('latency'), '--num-records', '20', '--producer-acks', '1', '--record-size', '20'],
      )
      return {
        codes: [payload.code, settings.code, consumed.code, latency.code],
        sent: [payload, settings].map(({ rows }) => rows.find(row => row[1] === 'records')?.slice(0, 3)),
        hasMetrics: settings.rows.some(row => row.join(' ').includes('producer-metrics:record-send-total')),
        latency: latency.rows.filter(row => row[0] === 'Avg').length,
      }
    },
    { timeoutMs },
  )

  scenario(
    'kafka-configs shows each kind of entity',
    async ({ bootstrap, name }) => {
      await createTopic(bootstrap, name(), '--config', 'retention.ms=12345')
      const configs = async (args: readonly string[]) => {
        const { code, rows } = await tool('kafka-configs', bootstrap, args)
        return { code, rows: rows.filter(row => /retention|scram|sasl/i.test(row.join(' '))).sort() }
      }
      const described = await all(
        {
          topic: ['--describe', '--entity-type', 'topics', '--entity-name', name()],
          allOfTopic: ['--describe', '--entity-type', 'topics', '--entity-name', name(), '--all'],
          users: ['--describe', '--entity-type', 'users'],
          clients: ['--describe', '--entity-type', 'clients', '--entity-name', name()],
          wrong: ['--alter', '--entity-type', 'topics', '--entity-name', name(), '--add-config', 'no.such=1'],
          noTopic: ['--describe', '--entity-type', 'topics', '--entity-name', name('none')],
          unknownToDelete: ['--alter', '--topic', name(), '--delete-config', 'flush.ms'],
        },
        configs,
      )
      const file = await withFile('retention.ms=777\ncleanup.policy=compact\n', path =>
        configs(['--alter', '--topic', name(), '--add-config-file', path]),
      )
      const after = await until('the change', async () => {
        const answer = await configs(['--describe', '--topic', name()])
        return answer.rows.flat().some(word => word.includes('777')) && answer
      })
      return { described, file, after }
    },
    { timeoutMs },
  )

  scenario(
    'tools for unsupported features report an error',
    async ({ bootstrap, name }) => {
      const refused: [Tool, ...string[]][] = [['kafka-share-groups', '--describe', '--group', name()]]
      for (const [what, ...args] of refused) {
        const { stdout, stderr } = await runTool(bootstrap, what, ['--bootstrap-server', bootstrap, ...args])
        expect(`${stdout}${stderr}`, what).toMatch(/UnsupportedVersionException|not support|GroupIdNotFound/)
      }
    },
    { timeoutMs, only: { kind: 'loggerhead', reason: 'Apache Kafka serves them' } },
  )
})
