/**
 * The topic settings with which the broker checks records against the schema registry. They have the names of
 * Confluent's and Redpanda's, so that existing scripts work. Apache Kafka has none of them, so
 * DescribeConfigs lists only those that a topic has set.
 */
import { boolean, string } from './setting.ts'

/** The subject under which the schema of a key or a value must be registered. */
export type SubjectStrategy = 'TopicName' | 'RecordName' | 'TopicRecordName'

/** The demands of a topic on its records. A key or a value without a strategy is not checked. */
export interface SchemaRules {
  readonly topic: string
  readonly key: SubjectStrategy | undefined
  readonly value: SubjectStrategy | undefined
  readonly checksPayloads: boolean
}

const STRATEGY =
  /^(?:io\.confluent\.kafka\.serializers\.subject\.)?(TopicName|RecordName|TopicRecordName)Strategy$/
const flag = boolean(false)
const strategy = string('TopicNameStrategy', {
  pattern: {
    test: STRATEGY,
    allowed:
      'TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy, or its fully qualified Java ' +
      'class name',
  },
})

export const schemaSettings = {
  'confluent.key.schema.validation': flag,
  'confluent.key.subject.name.strategy': strategy,
  'confluent.value.schema.validation': flag,
  'confluent.value.subject.name.strategy': strategy,
  'loggerhead.schema.validation.payload': flag,
  'redpanda.key.schema.id.validation': flag,
  'redpanda.key.subject.name.strategy': strategy,
  'redpanda.value.schema.id.validation': flag,
  'redpanda.value.subject.name.strategy': strategy,
}

export function isSchemaSetting(name: string): name is keyof typeof schemaSettings {
  return Object.hasOwn(schemaSettings, name)
}

/** Returns what a topic demands, or undefined if nothing. `overrides` are its own settings. */
export function schemaRulesOf(
  topic: string,
  overrides: ReadonlyMap<string, string>,
): SchemaRules | undefined {
  if (overrides.size === 0) return undefined
  const isOn = (name: keyof typeof schemaSettings) =>
    flag.parse(overrides.get(name) ?? 'false')?.value === true
  const checksPayloads = isOn('loggerhead.schema.validation.payload')
  const [isKeyChecked, isValueChecked] = (['key', 'value'] as const).map(
    part => isOn(`confluent.${part}.schema.validation`) || isOn(`redpanda.${part}.schema.id.validation`),
  )
  const strategyOf = (part: 'key' | 'value') => {
    const name =
      overrides.get(`confluent.${part}.subject.name.strategy`) ??
      overrides.get(`redpanda.${part}.subject.name.strategy`)
    return (STRATEGY.exec(name ?? '')?.[1] ?? 'TopicName') as SubjectStrategy
  }
  const key = isKeyChecked ? strategyOf('key') : undefined
  // A topic that asks only for the check of payloads means the values.
  const value = isValueChecked || (checksPayloads && !isKeyChecked) ? strategyOf('value') : undefined
  return key || value ? { topic, key, value, checksPayloads } : undefined
}
