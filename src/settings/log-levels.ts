/**
 * Lets clients read and change the levels of the broker's loggers (the resource BROKER_LOGGER, KIP-412).
 * There are two loggers: `root`, and its child `loggerhead`, which writes all messages. As in Kafka, changed
 * levels are lost when the broker stops.
 */
import type { Logger, LogLevel } from '../base/logger.ts'
import { KafkaError } from '../protocol/errors.ts'
import { type ConfigEdit, ConfigOperation } from './config-alterations.ts'

/** Keeps the levels of the loggers `root` and `loggerhead`. */
export class LogLevels {
  readonly #logger: Logger
  readonly #first: LogLevel
  #root: LogLevel
  #loggerhead: LogLevel | undefined

  constructor(logger: Logger) {
    this.#logger = logger
    this.#first = this.#root = logger.level
  }

  /** Writes lines that no client can suppress, unless the level at the start has suppressed them too. */
  readonly unmuted: Pick<Logger, 'info'> = {
    info: (fields, text) => {
      const { level } = this.#logger
      if (level === 'warn' || level === 'error') this.#logger.level = this.#first
      this.#logger.info(fields, text)
      this.#logger.level = level
    },
  }

  /** The level of each logger, in Kafka's words. */
  get all(): ReadonlyMap<string, string> {
    return new Map([
      [ROOT, kafkaNameOf(this.#root)],
      [LOGGERHEAD, kafkaNameOf(this.#loggerhead ?? this.#root)],
    ])
  }

  /** Changes the levels of loggers. If one of the operations is not allowed, throws and changes no level. */
  alter(operations: readonly ConfigEdit[], validateOnly: boolean): void {
    for (const operation of operations) requireAllowed(operation)
    if (validateOnly) return
    for (const { name, operation, value } of operations) {
      const level = operation === ConfigOperation.SET ? FROM_KAFKA.get(value ?? '') : undefined
      if (name === LOGGERHEAD) this.#loggerhead = level
      else this.#root = level!
    }
    this.#logger.level = this.#loggerhead ?? this.#root
    this.#logger.warn({ event: 'log-level', logLevel: this.#logger.level }, 'the log level was changed')
  }

  /** Returns to the level with which the broker has started. */
  restore(): void {
    this.#loggerhead = undefined
    this.#logger.level = this.#root = this.#first
  }
}

const ROOT = 'root'
const LOGGERHEAD = 'loggerhead'

/** The log levels by Kafka's name. FATAL becomes `error`, because Loggerhead has no such level. */
const FROM_KAFKA: ReadonlyMap<string, LogLevel> = new Map([
  ['TRACE', 'trace'],
  ['DEBUG', 'debug'],
  ['INFO', 'info'],
  ['WARN', 'warn'],
  ['ERROR', 'error'],
  ['FATAL', 'error'],
])

const kafkaNameOf = (level: LogLevel) => (level === 'silent' ? 'OFF' : level.toUpperCase())

function requireAllowed({ name, operation, value }: ConfigEdit): void {
  const { SET, DELETE, APPEND, SUBTRACT } = ConfigOperation
  if (operation === APPEND || operation === SUBTRACT) {
    const word = operation === APPEND ? 'APPEND' : 'SUBTRACT'
    throw new KafkaError('INVALID_REQUEST', `${word} operation is not allowed for the BROKER_LOGGER resource`)
  }
  if (operation !== SET && operation !== DELETE) {
    throw new KafkaError(
      'INVALID_REQUEST',
      `Unknown operation type ${operation} is not allowed for the BROKER_LOGGER resource`,
    )
  }
  if (name !== ROOT && name !== LOGGERHEAD)
    throw new KafkaError('INVALID_CONFIG', `Logger ${name} does not exist!`)
  if (operation === DELETE && name === ROOT) {
    throw new KafkaError('INVALID_REQUEST', 'Removing the log level of the root logger is not allowed')
  }
  if (operation === SET && !FROM_KAFKA.has(value ?? '')) {
    throw new KafkaError(
      'INVALID_CONFIG',
      `Cannot set the log level of ${name} to ${value} as it is not a supported log level. ` +
        `Valid log levels are ${[...FROM_KAFKA.keys()].sort().join(', ')}`,
    )
  }
}
