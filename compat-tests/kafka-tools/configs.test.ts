/**
 * Changes the settings of a running broker with kafka-configs, as operators do. raw-frames/configs.test.ts
 * tests the same requests without the tool.
 */
import { until } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'
import { runTool } from '../support/tool-machine.ts'

const timeoutMs = 180_000

/** Runs kafka-configs. Returns the sorted lines of its output, without log messages and stack traces. */
async function configs(bootstrap: string, ...args: string[]) {
  const { code, stdout } = await runTool(
    bootstrap,
    'kafka-configs',
    ['--bootstrap-server', bootstrap, ...args],
    {
      timeoutMs: 90_000,
    },
  )
  const lines = stdout.split('\n').filter(line => line.trim() && !/^(\[|\tat )/.test(line))
  return { code, lines: lines.map(line => line.trim()).sort() }
}

/** Describes an entity. Apache Kafka applies a change after its response, so only it gets time for that. */
function describeWhen(
  { bootstrap, kind }: { bootstrap: string; kind: string },
  entity: readonly string[],
  isApplied: (text: string) => boolean,
) {
  return until(`the changed settings of ${entity.join(' ')}`, async () => {
    const described = await configs(bootstrap, ...entity, '--describe')
    return (kind !== 'kafka' || isApplied(described.lines.join('\n'))) && described
  })
}

suite('kafka-configs', scenario => {
  scenario(
    'changes settings of a topic',
    async ({ bootstrap, kind, name }) => {
      const topic = name()
      await runTool(bootstrap, 'kafka-topics', [
        '--bootstrap-server',
        bootstrap,
        '--create',
        '--topic',
        topic,
      ])
      const on = (...args: string[]) => configs(bootstrap, '--topic', topic, ...args)
      const added = await on('--alter', '--add-config', 'retention.ms=5000,cleanup.policy=[compact,delete]')
      const deleted = await on('--alter', '--delete-config', 'retention.ms')
      const refused = await on('--alter', '--add-config', 'segment.bytes=5')
      const left = await describeWhen(
        { bootstrap, kind },
        ['--topic', topic],
        text => text.includes('compact') && !text.includes('=5000'),
      )
      return {
        added,
        deleted,
        refused: refused.code,
        // `min.insync.replicas` is left out, because only Apache Kafka sets it for the whole cluster.
        left: left.lines.filter(line => !line.startsWith('min.insync.replicas')),
      }
    },
    { timeoutMs },
  )

  scenario(
    'changes settings of brokers',
    async ({ bootstrap, kind }) => {
      const setting = 'log.cleaner.backoff.ms'
      const one = (...args: string[]) => configs(bootstrap, '--broker', '1', ...args)
      const all = (...args: string[]) => configs(bootstrap, '--broker-defaults', ...args)
      const forAll = await all('--alter', '--add-config', `${setting}=16000`)
      const forOne = await one('--alter', '--add-config', `${setting}=17000`)
      const readOnly = await one('--alter', '--add-config', 'num.partitions=3')
      const described = await describeWhen({ bootstrap, kind }, ['--broker', '1'], text =>
        text.includes('=17000'),
      )
      const deletedFromOne = await one('--alter', '--delete-config', setting)
      const deleted = await all('--alter', '--delete-config', setting)
      return {
        forAll,
        forOne,
        readOnly: readOnly.code,
        described: described.lines.filter(line => line.startsWith(setting)),
        deletedFromOne,
        deleted,
      }
    },
    { timeoutMs },
  )

  scenario(
    'changes settings of groups, client metrics and loggers',
    async ({ bootstrap, kind, name }) => {
      const seen: Record<string, unknown> = {}
      for (const [what, entity, add] of [
        ['group', ['--group', name('group')], 'consumer.session.timeout.ms=50000'],
        ['metrics', ['--client-metrics', name('metrics')], 'metrics=[a,b],interval.ms=1000'],
        ['loggers', ['--broker-logger', '1'], 'root=INFO'],
      ] as const) {
        const added = await configs(bootstrap, ...entity, '--alter', '--add-config', add)
        const { lines } = await describeWhen({ bootstrap, kind }, entity, text =>
          text.includes(add.split(',').at(-1)!),
        )
        // Only the root logger is compared. The other loggers of Loggerhead and Apache Kafka have different
        // names.
        seen[what] = {
          added,
          lines: what === 'loggers' ? lines.filter(line => line.startsWith('root=')) : lines,
        }
      }
      return seen
    },
    { timeoutMs },
  )
})
