/**
 * Wraps kafkajs, and records which parts of its public API the scenarios use. A test can then list the unused
 * parts. The wrapper passes all calls on to kafkajs. An event counts as used when it has occurred, and an
 * error class when such an error was thrown.
 */
import kafkajs from 'kafkajs'
import type { Client } from '../client.ts'
import {
  declaredNames,
  membersOfType,
  type ObjectName,
  type Options,
  optionsOf,
  resultOf,
} from './declarations.ts'

const used = new Set<string>()

/**
 * Exports of kafkajs that are tables of constants or functions. A test checks which of their entries are
 * used.
 */
const tables = [
  'CompressionTypes',
  'Partitioners',
  'PartitionAssigners',
  'AssignerProtocol',
  'logLevel',
  'ConfigResourceTypes',
  'ConfigSource',
  'AclResourceTypes',
  'AclOperationTypes',
  'AclPermissionTypes',
  'ResourcePatternTypes',
] as const

const silent = new kafkajs.Kafka({ brokers: ['localhost:1'], logLevel: kafkajs.logLevel.NOTHING })
/**
 * Names of the events that each object emits. The keys are the constants of kafkajs for these events, such as
 * `REQUEST_TIMEOUT`.
 */
const eventsOf: Partial<Record<ObjectName, Readonly<Record<string, string>>>> = {
  Producer: silent.producer().events,
  Consumer: silent.consumer({ groupId: 'x' }).events,
  Admin: silent.admin().events,
}

export const usedNames = (): ReadonlySet<string> => used

/** Returns the names of all methods, options, constants, error classes and events of kafkajs. */
export function publicNames(): string[] {
  const names = declaredNames()
  for (const table of tables) for (const name of Object.keys(kafkajs[table])) names.add(`${table}.${name}`)
  for (const name of Object.keys(kafkajs)) if (name.startsWith('KafkaJS')) names.add(name)
  for (const [object, events] of Object.entries(eventsOf))
    for (const name of Object.keys(events)) names.add(`${object}Events.${name}`)
  return [...names].sort()
}

/** Returns a table of constants or functions of kafkajs, in a wrapper that records which entries are read. */
export function observedTable<T extends (typeof tables)[number]>(table: T): (typeof kafkajs)[T] {
  return new Proxy(kafkajs[table], {
    get(target, name) {
      if (typeof name === 'string') used.add(`${table}.${name}`)
      return Reflect.get(target, name)
    },
  })
}

function observedKafka(config: kafkajs.KafkaConfig): Client {
  const declaration = membersOfType('Kafka').get('constructor')!
  used.add('Kafka.constructor')
  noteOptions(optionsOf('Kafka.constructor', declaration), config)
  return observe('Kafka', new kafkajs.Kafka(config))
}

function noteOptions(options: readonly Options[], value: unknown): void {
  if (Array.isArray(value)) {
    for (const one of value) noteOptions(options, one)
    return
  }
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return
  for (const [key, inner] of Object.entries(value))
    for (const { owner, members } of options) {
      const declaration = members.get(key)
      if (declaration === undefined || inner === undefined) continue
      used.add(`${owner}.${key}`)
      noteOptions(optionsOf(`${owner}.${key}`, declaration), inner)
    }
}

function recordError(error: unknown): void {
  if (!(error instanceof Error)) return
  used.add(error.name)
  const { cause, errors, groups } = error as {
    cause?: unknown
    errors?: unknown[]
    groups?: { error: unknown }[]
  }
  for (const inner of [cause, ...(errors ?? []), ...(groups ?? []).map(group => group.error)])
    if (inner !== error) recordError(inner)
}

type Callable = (...args: unknown[]) => unknown
const isFunction = (value: unknown): value is Callable => typeof value === 'function'

/** Returns a wrapper around an object of kafkajs. The wrapper records which members are read or called. */
function observe<T extends object>(type: ObjectName, target: T): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(target, name)
      const declaration = typeof name === 'string' ? membersOfType(type).get(name) : undefined
      if (typeof name !== 'string' || declaration === undefined) return value
      if (!isFunction(value)) {
        used.add(`${type}.${name}`)
        return name === 'batch' ? observe('Batch', value as object) : value
      }
      return (...args: unknown[]) => {
        used.add(`${type}.${name}`)
        if (name === 'on') return value.apply(target, listening(type, args))
        for (const arg of args) noteOptions(optionsOf(`${type}.${name}`, declaration), arg)
        if (name === 'run') return noted(value.apply(target, [running(args[0])]))
        return noted(value.apply(target, args), resultOf(type, name))
      }
    },
  })
}

function noted(result: unknown, type?: ObjectName): unknown {
  if (result instanceof Promise) result.catch(recordError)
  return type && typeof result === 'object' && result !== null ? observe(type, result) : result
}

function listening(type: ObjectName, [event, listener]: unknown[]): unknown[] {
  const name = Object.entries(eventsOf[type] ?? {}).find(([, value]) => value === event)?.[0]
  return [
    event,
    (instance: { payload?: { error?: unknown } }) => {
      used.add(`${type}Events.${name}`)
      recordError(instance.payload?.error)
      return (listener as Callable)(instance)
    },
  ]
}

/**
 * Returns the options for `Consumer.run`. The handlers receive payloads that record which of their members
 * are used.
 */
function running(config: unknown): unknown {
  const { eachMessage, eachBatch, ...rest } = (config ?? {}) as Record<string, Callable | undefined>
  return {
    ...rest,
    ...(eachMessage && {
      eachMessage: (payload: object) => eachMessage(observe('EachMessagePayload', payload)),
    }),
    ...(eachBatch && { eachBatch: (payload: object) => eachBatch(observe('EachBatchPayload', payload)) }),
  }
}

/**
 * Returns a client that records which parts of the API are used. `more` adds settings, or replaces the usual
 * ones.
 */
export function connectObserved(bootstrap: string, more: Partial<kafkajs.KafkaConfig> = {}): Client {
  const retry = { initialRetryTime: 50, maxRetryTime: 1_000, retries: 6 }
  return observedKafka({
    brokers: [bootstrap],
    clientId: 'compat',
    logLevel: kafkajs.logLevel.NOTHING,
    retry,
    ...more,
  })
}
