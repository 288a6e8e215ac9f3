/**
 * Implements `SchemaAnalyzer` with worker threads, and remembers its results. One thread serves requests, and
 * two check payloads, so that a long comparison holds up no producer. Each starts with its first task.
 *
 * Invariant: a task carries at most one large schema beside its subject, or about a mebibyte of small ones,
 * because the event loop must copy them.
 */

import { LRUCache } from 'lru-cache'
import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Thread, ThreadTask } from '../../base/thread.ts'
import type { MessageIndexes, SchemaLimits, SchemaStrictness } from '../../schemas/format.ts'
import { isSchemaType, SCHEMA_TYPES } from '../../schemas/formats.ts'
import {
  type CompatibilityDirections,
  checkPayloads,
  compareSchemas,
  formatSchema,
  type KeyedSource,
  lengthOf,
  nameRecord,
  parseBody,
  prepareSchema,
  type SchemaFailure,
} from '../../schemas/tasks.ts'
import { fingerprint } from '../../security/hashes.ts'
import { limitError, RegistryCode, RegistryError, type RegistryLimits } from './state/errors.ts'
import type { SchemaAnalyzer } from './state/matching.ts'
import type { ResolvedSchema } from './state/queries.ts'
import type { SchemaDefinition } from './state/schema-definition.ts'
import type { StoredSchema } from './state/state.ts'

export const TASK_BYTES = 1 << 20
/** Steps that each byte of a payload adds to the budget of its batch. */
const STEPS_PER_BYTE = 32
/** Usual payloads need less than this part of their budget. */
const QUICK_SHARE = 16
/** The cache of prepared texts, relative to the quota: a larger registry has more texts to look up. */
const PREPARED_SHARE = 1 / 8
const PREPARED_BYTES_MAX = 16 << 20

export interface ThreadedAnalyzerOptions {
  readonly limits: RegistryLimits
  readonly clock: Clock
  openThread(): Thread
}

/** The request for which a task runs. No task begins after its deadline, or when its client has gone. */
interface Asker {
  readonly deadlineMs?: number
  readonly signal?: AbortSignal | undefined
}

export class ThreadedAnalyzer {
  readonly #limits: RegistryLimits
  readonly #jobLimits: SchemaLimits
  readonly #clock: Clock
  readonly #turns: SchedulingGroup
  /** With two, the thread has its next task when one ends. */
  readonly #tasks = new Semaphore(2)
  readonly #forRequests: Thread
  readonly #forPayloads: Thread
  readonly #forCostlyPayloads: Thread
  /** Serializers send the same few texts again and again. */
  readonly #prepared: LRUCache<string, { text: string; identity: string }>
  readonly #digests = new WeakMap<SchemaDefinition, string>()
  readonly #identities = new WeakMap<StoredSchema, string | undefined>()

  constructor({ limits, clock, openThread }: ThreadedAnalyzerOptions) {
    this.#limits = limits
    this.#jobLimits = { depthMax: limits.depthMax, stepsMax: limits.stepsMax }
    this.#clock = clock
    this.#prepared = new LRUCache({
      maxSize: Math.min(Math.ceil(limits.bytesMax * PREPARED_SHARE), PREPARED_BYTES_MAX),
      sizeCalculation: ({ text }) => 400 + 2 * text.length,
    })
    this.#turns = new SchedulingGroup(clock, 'foreground')
    this.#forRequests = openThread()
    this.#forPayloads = openThread()
    this.#forCostlyPayloads = openThread()
  }

  /** Returns the analyzer for one request. */
  until(deadlineMs: number, signal?: AbortSignal): SchemaAnalyzer {
    const asker = { deadlineMs, signal }
    return {
      prepare: (schema, checks, normalizes) => this.#prepare(asker, schema, checks, normalizes),
      identify: (schema, resolve) => this.#identify(asker, schema, resolve),
      compare: (newer, olders, demand) => this.#compare(asker, newer, olders, demand),
    }
  }

  /** Returns the text of a schema for a value of the parameter `format`. */
  async format(schema: ResolvedSchema, format: string, signal: AbortSignal): Promise<string> {
    const { text } = await this.#run({ signal }, formatSchema, { source: this.sourceOf(schema), format })
    return text ?? schema.definition.schema
  }

  nameRecord(source: KeyedSource, indexes: MessageIndexes) {
    return this.#forPayloads.run(nameRecord, { source, indexes, limits: this.#jobLimits })
  }

  /** Payloads that take unusually many steps are checked again in another thread, and hold up no others. */
  async checkPayloads(job: Omit<Parameters<typeof checkPayloads.run>[0], 'limits' | 'stepsMax'>) {
    const limits = this.#jobLimits
    const run = (thread: Thread, stepsMax: number) => thread.run(checkPayloads, { ...job, limits, stepsMax })
    const stepsMax = limits.stepsMax + STEPS_PER_BYTE * job.bytes.length
    const result = await run(this.#forPayloads, stepsMax / QUICK_SHARE)
    const isCostly = 'faults' in result && result.faults.at(-1)?.limit === 'stepsMax'
    return isCostly ? run(this.#forCostlyPayloads, stepsMax) : result
  }

  /** Runs a task on payloads for a request. It holds up no producer. */
  runFor<Input, Output>(signal: AbortSignal, task: ThreadTask<Input, Output>, job: Omit<Input, 'limits'>) {
    return this.#queue({ signal }, task, { ...job, limits: this.#jobLimits } as Input)
  }

  /** Parses the JSON of a large request. */
  parseBody(body: Buffer, signal: AbortSignal) {
    return this.#queue({ signal }, parseBody, body)
  }

  /** Returns a schema as a thread needs it. Throws if its format is unknown. */
  sourceOf({ definition, dependencies }: ResolvedSchema): KeyedSource {
    const { schemaType: type, schema: text } = definition
    if (!isSchemaType(type))
      throw new RegistryError(
        'INVALID_SCHEMA',
        `schemaType is ${JSON.stringify(type.slice(0, 100))}, but must be one of ` +
          `${SCHEMA_TYPES.join(', ')}`,
      )
    const needed = dependencies.map(({ name, version }) => ({ name, definition: version.schema.definition }))
    const ofNeeded =
      needed.length === 0
        ? ''
        : digestOf(JSON.stringify(needed.map(one => [one.name, this.#digestOf(one.definition)])))
    return {
      key: `${type} ${this.#digestOf(definition)} ${ofNeeded}`,
      type,
      text,
      dependencies: needed.map(({ name, definition }) => ({ name, text: definition.schema })),
    }
  }

  close(): void {
    this.#forRequests.close()
    this.#forPayloads.close()
    this.#forCostlyPayloads.close()
  }

  async #prepare(asker: Asker, schema: ResolvedSchema, checks: SchemaStrictness, normalizes: boolean) {
    const source = this.sourceOf(schema)
    const key = `${source.key} ${checks} ${normalizes}`
    const known = this.#prepared.get(key)
    if (known) return known
    const { text, identity } = await this.#run(
      asker,
      prepareSchema,
      { source, checks, normalizes },
      `the schema is invalid as schemaType ${source.type}`,
    )
    const bytes = Buffer.byteLength(text)
    if (bytes > this.#limits.schemaBytesMax) {
      const problem = `in its stored form, the schema has ${bytes} bytes`
      throw limitError(
        'SCHEMA_TOO_LARGE',
        this.#limits,
        'schemaBytesMax',
        problem,
        'split it with references',
      )
    }
    const prepared = { text, identity: digestOf(identity) }
    this.#prepared.set(key, prepared)
    return prepared
  }

  async #identify(
    asker: Asker,
    schema: StoredSchema,
    resolve: () => ResolvedSchema,
  ): Promise<string | undefined> {
    await this.#turns.pause()
    if (this.#identities.has(schema)) return this.#identities.get(schema)
    try {
      const { identity } = await this.#run(asker, prepareSchema, {
        source: this.sourceOf(resolve()),
        checks: 'stored',
        normalizes: false,
      })
      this.#identities.set(schema, digestOf(identity))
    } catch (error) {
      // Nothing is remembered, because what it refers to may still be imported.
      if (!(error instanceof RegistryError) || error.code === RegistryCode.TIMEOUT) throw error
    }
    return this.#identities.get(schema)
  }

  async #compare(
    asker: Asker,
    resolved: ResolvedSchema,
    all: Iterable<ResolvedSchema>,
    demand: CompatibilityDirections,
  ) {
    const newer = this.sourceOf(resolved)
    const rest = all[Symbol.iterator]()
    const problem = 'the schema cannot be compared with an earlier version'
    const olders: KeyedSource[] = []
    let bytes = 0
    for (let index = 0; ;) {
      while (bytes < TASK_BYTES) {
        const next = rest.next()
        if (next.done) break
        olders.push(this.sourceOf(next.value))
        bytes += costOf(olders.at(-1)!)
      }
      if (olders.length === 0) return undefined
      const { fitting, differences } = await this.#run(
        asker,
        compareSchemas,
        { newer, olders, ...demand },
        problem,
      )
      index += fitting
      if (differences.length > 0) return { index, differences }
      for (const done of olders.splice(0, fitting)) bytes -= costOf(done)
    }
  }

  async #run<Input, Output extends object>(
    asker: Asker,
    task: ThreadTask<Input, Output | SchemaFailure>,
    job: Omit<Input, 'limits'>,
    problem = 'the schema is invalid',
  ): Promise<Output> {
    const output = await this.#queue(asker, task, { ...job, limits: this.#jobLimits } as Input)
    if (!('fault' in output)) return output
    if (!output.limit) throw new RegistryError('INVALID_SCHEMA', `${problem}: ${output.fault}`)
    const what =
      output.limit === 'depthMax'
        ? 'the schema is nested too deeply'
        : 'processing the schema takes too many steps'
    throw limitError('INVALID_SCHEMA', this.#limits, output.limit, what, 'simplify it')
  }

  /** Tasks wait here and not in the thread, so that those for which nobody waits any more are dropped. */
  #queue<Input, Output>(
    { deadlineMs = Infinity, signal }: Asker,
    task: ThreadTask<Input, Output>,
    input: Input,
  ): Promise<Output> {
    return this.#tasks.run(() => {
      if (this.#clock.mono() <= deadlineMs && !signal?.aborted) return this.#forRequests.run(task, input)
      const text = 'processing the schema timed out: try again, or choose a level that is not transitive'
      throw new RegistryError('TIMEOUT', text)
    })
  }

  #digestOf(definition: SchemaDefinition): string {
    return this.#digests.getOrInsertComputed(definition, () => digestOf(definition.schema))
  }
}

/** Returns what it costs to send a schema to a thread, in bytes of text that cost as much. */
export function costOf(source: KeyedSource): number {
  return lengthOf(source) + 2_000 * (1 + source.dependencies.length)
}

function digestOf(text: string): string {
  return fingerprint('sha256', text)
}
