/**
 * Copies files through a topic with Kafka Connect, and checks that a restarted worker continues where it
 * stopped.
 */
import { appendFile, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { connectClient, withAdmin } from '../kafkajs/client.ts'
import { suite } from '../support/scenario.ts'
import { createWorker, type Properties, type Worker } from './worker.ts'

const lines = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => `line ${from + index}\n`).join('')

interface Files {
  folder: string
  input: string
  output: string
  source: Properties
  sink: Properties
}

/**
 * Creates an input file and the settings of two connectors, and runs `use` with them. Deletes the files
 * afterwards.
 */
async function withFiles<T>(topic: string, use: (files: Files) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-connect-'))
  const [input, output] = [join(folder, 'input.txt'), join(folder, 'output.txt')]
  const connector = 'org.apache.kafka.connect.file.FileStream'
  const source = { 'connector.class': `${connector}SourceConnector`, file: input, topic, 'tasks.max': '1' }
  const sink = {
    'connector.class': `${connector}SinkConnector`,
    file: output,
    topics: topic,
    'tasks.max': '1',
  }
  await appendFile(input, lines(0, 100))
  try {
    return await use({
      folder,
      input,
      output,
      source: { name: `${topic}-source`, ...source },
      sink: { name: `${topic}-sink`, ...sink },
    })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

const written = (output: string, count: number) =>
  until(`${count} lines`, async () => {
    const text = await readFile(output, 'utf8').catch(() => '')
    return text.split('\n').length > count && text
  })

interface Status {
  connector: { state: string }
  tasks: { state: string }[]
}

async function states(worker: Worker, name: string): Promise<string[]> {
  const { connector, tasks } = (await worker.ask(`/connectors/${name}/status`)) as Status
  return [connector.state, ...tasks.map(({ state }) => state)]
}

/** Starts a worker, runs `use`, and then stops the worker, even if `use` has failed. */
async function working<T>(worker: Worker, use: () => Promise<T>): Promise<T> {
  await worker.start()
  return use().finally(() => worker.stop())
}

suite('connect', scenario => {
  scenario(
    'a standalone worker copies a file through a topic, and continues after a restart',
    async ({ bootstrap, name }) =>
      withFiles(name(), async ({ folder, input, output, source, sink }) => {
        const settings = { 'offset.storage.file.filename': join(folder, 'offsets') }
        const worker = await createWorker(folder, bootstrap, settings, [source, sink])
        const first = await working(worker, async () => ({
          output: await written(output, 100),
          connectors: ((await worker.ask('/connectors')) as string[]).sort(),
          source: await states(worker, source.name!),
          sink: await states(worker, sink.name!),
          topics: await worker.ask(`/connectors/${sink.name}/topics`),
          config: ((await worker.ask(`/connectors/${sink.name}/config`)) as Properties)['connector.class'],
          plugins: ((await worker.ask('/connector-plugins')) as { class: string }[])
            .map(plugin => plugin.class)
            .filter(plugin => plugin.includes('FileStream'))
            .sort(),
        }))
        await appendFile(input, lines(100, 150))
        const second = await working(worker, () => written(output, 150))
        // The output has each line of the input once, in the same order.
        expect(second).toBe(await readFile(input, 'utf8'))
        const offsets = await withAdmin(connectClient(bootstrap), async admin => ({
          topic: await admin.fetchTopicOffsets(name()),
          group: await admin.fetchOffsets({ groupId: `connect-${sink.name}`, topics: [name()] }),
        }))
        return { first, offsets }
      }),
    { timeoutMs: 240_000 },
  )

  scenario(
    'a distributed worker keeps connectors, offsets and states in topics',
    async ({ bootstrap, name }) =>
      withFiles(name(), async ({ folder, input, output, source, sink }) => {
        const topics = ['config', 'offset', 'status'].flatMap(kind => [
          [`${kind}.storage.topic`, name(kind)],
          [`${kind}.storage.replication.factor`, '1'],
          ...(kind === 'config' ? [] : [[`${kind}.storage.partitions`, '3']]),
        ])
        const settings = { 'group.id': name('group'), ...Object.fromEntries(topics) }
        const worker = await createWorker(folder, bootstrap, settings)
        const client = connectClient(bootstrap)
        const group = () => withAdmin(client, admin => admin.describeGroups([name('group')]))
        await working(worker, async () => {
          for (const config of [source, sink]) {
            const made = await until('the group to be formed', async () => {
              const answer = (await worker.ask('/connectors', { name: config.name, config })) as object
              // While the group rebalances, the worker returns an error with the code 409.
              return !('error_code' in answer) && answer
            })
            expect(made).toMatchObject({ name: config.name, config })
          }
          expect(await written(output, 100)).toBe(lines(0, 100))
          const [described] = (await group()).groups
          expect(described).toMatchObject({ state: 'Stable', protocolType: 'connect', protocol: 'sessioned' })
        })
        await appendFile(input, lines(100, 150))
        await working(worker, async () => {
          expect(await written(output, 150)).toBe(lines(0, 150))
          expect(await states(worker, sink.name!)).toEqual(['RUNNING', 'RUNNING'])
        })
        const policies = await withAdmin(client, admin =>
          admin.describeConfigs({
            includeSynonyms: false,
            resources: ['config', 'offset', 'status'].map(kind => ({
              type: 2,
              name: name(kind),
              configNames: ['cleanup.policy'],
            })),
          }),
        )
        for (const { configEntries } of policies.resources)
          expect(configEntries[0]!.configValue).toBe('compact')
      }),
    {
      timeoutMs: 240_000,
      only: {
        kind: 'loggerhead',
        reason: 'the expectations are in the test, and two more processes would take long',
      },
    },
  )
})
