/** Connects the option `apply` with `src/apply`, which is only loaded if the option is given. */
import type { BrokerDeclaration } from '../apply/broker-declaration.ts'
import type { DeclarationInputs } from '../apply/load-declaration.ts'
import { isObject, rejectArgument } from '../base/arguments.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { Config } from '../settings/load.ts'
import type { BrokerOptions } from './broker-options.ts'
import type { ResetTarget } from './reset/reset-target.ts'
import type { NewTopic, PlacedTopic } from './topics.ts'

/** Reads and checks the option. `inputs` has the real disk, even if the broker's data is in memory. */
export async function loadDeclared(
  { apply }: Pick<BrokerOptions, 'apply'>,
  inputs: DeclarationInputs,
  config: Config,
  brokers: number,
): Promise<BrokerDeclaration | undefined> {
  const wanted = apply ?? config.value('loggerhead.apply.file') ?? undefined
  if (wanted === undefined) return undefined
  if (typeof wanted !== 'string' && !isObject(wanted))
    rejectArgument('apply', wanted, 'the path of a YAML file, or an object with its contents')
  const { loadDeclaration, loadDeclarationFile } = await import('../apply/load-declaration.ts')
  const { BrokerDeclaration } = await import('../apply/broker-declaration.ts')
  const declaration = await (typeof wanted === 'string'
    ? loadDeclarationFile(wanted, inputs)
    : loadDeclaration({ value: wanted, placeOf: path => ['apply', ...path].join('.') }, inputs))
  return new BrokerDeclaration(declaration, config, brokers)
}

/**
 * Adds the declared topics to those of the option `topics`, so that a reset replaces them at once. A topic
 * that is in both is created as it is declared.
 */
export function withDeclaredTopics(topics: readonly NewTopic[], declared?: BrokerDeclaration): PlacedTopic[] {
  const own = (declared?.declaration.topics ?? []).map(({ name, partitions, replicas, config }) => ({
    name,
    partitions: partitions?.value ?? -1,
    replicas: replicas?.value ?? -1,
    config: Object.fromEntries(Array.from(config, ([setting, { value }]) => [setting, value])),
  }))
  return [...own, ...topics.filter(({ name }) => !own.some(topic => topic.name === name))]
}

/** Creates the declared topics, group settings, quotas and schemas that are missing. */
export async function createDeclared({ nodes, declared }: ResetTarget): Promise<void> {
  if (!declared) return
  await nodes.retrying(async () => {
    const node = nodes.controllerNode ?? nodes.newestNode
    const [problem] = (await node.whileRunning(declared.createMissing(node))).deferred
    if (problem) throw new KafkaError('LEADER_NOT_AVAILABLE', `${problem.place}: ${problem.message}`)
  })
}
