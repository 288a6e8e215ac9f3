/**
 * Creates, describes, changes and deletes the exports of one kind, for one caller. `routes` has the rights
 * that each operation needs.
 *
 * Invariants:
 * - A creation is a topic and then the command `initialize`, which only one caller can win. So it can be
 *   repeated after it was cut off.
 * - A change whose outcome is unknown never looks like one that has failed.
 */
import * as v from 'valibot'
import { withTimeout } from '../../base/clock.ts'
import type { HttpRequest } from '../../base/http/http.ts'
import { ipPrefixOf, isLoopbackIp } from '../../base/ip-address.ts'
import { type BlobLog, type BlobLogs, type BlobMachine, CommandError } from '../../blob-log/blob-log.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf, type Principal } from '../../security/authorizer.ts'
import { apiError, apiFailureOf } from '../api/failure.ts'
import { onBlobLog } from '../api/rights.ts'
import type { Endpoint } from '../endpoints.ts'
import type { ServiceHost } from '../service.ts'
import type { ExportAccess, ExportRow, ExportState, ExportView } from './contract.ts'
import { isExportName, NAME_LENGTH_MAX } from './names.ts'
import { LOCALHOST_RULES, RULES_MAX } from './rules.ts'

const LIST_WAIT_MS = 2_000
/** The errors after which a command has certainly not run. */
const NOT_DONE = new Set(['LEADER_NOT_AVAILABLE', 'NOT_ENOUGH_REPLICAS', 'UNKNOWN_TOPIC_ID'])

const NAME_RULE = `up to ${NAME_LENGTH_MAX} letters, digits, ., _ and -, starting with a letter or a digit`
export const nameSchema = v.pipe(
  v.string(),
  v.check(
    text => isExportName(text),
    ({ input }) => `'${input}' is not a valid name: use ${NAME_RULE}`,
  ),
)
const range = v.pipe(
  v.string(),
  v.check(
    text => text.length < 64 && ipPrefixOf(text) !== undefined,
    ({ input }) => `'${input}' is not an IP address or a range such as 10.0.0.0/24`,
  ),
)
const flag = v.exactOptional(v.boolean())
export const rulesSchema = v.pipe(
  v.array(v.strictObject({ range, isReadOnly: flag, trustsRoot: flag })),
  v.maxLength(RULES_MAX, `a list is limited to ${RULES_MAX} ranges`),
  v.check(
    rules => new Set(rules.map(rule => ipPrefixOf(rule.range))).size === rules.length,
    'a range is listed twice',
  ),
)

type Right = keyof typeof AclOperation

export interface ExportKind<Machine extends BlobMachine> {
  readonly service: 'volumes' | 'files'
  readonly noun: string
  /** The input of the command `initialize`. */
  readonly creation: v.GenericSchema
  /** The commands of the machine that operators may run, with the rights that each needs beyond ALTER. */
  readonly changes: Readonly<
    Record<string, { input: v.GenericSchema<unknown, object>; rights?: readonly Right[] }>
  >
  describe(log: BlobLog<Machine>): Promise<ExportState>
  commandFor(name: string, endpoint: Endpoint): string
}

export interface ExportContext {
  readonly host: ServiceHost
  readonly kind: ExportKind<BlobMachine>
  readonly logs: BlobLogs<BlobMachine>
}

export class ExportAdmin implements ExportAccess {
  readonly #context: ExportContext
  readonly #principal: Principal
  readonly #header: HttpRequest['header']

  constructor(context: ExportContext, principal: Principal, { header }: Pick<HttpRequest, 'header'>) {
    this.#context = context
    this.#principal = principal
    this.#header = header
  }

  async names(): Promise<string[]> {
    const { host, logs } = this.#context
    // Without a controller, the names that this broker knows are better than none.
    return (await this.#soon(logs.list()).catch(() => logs.list(false)))
      .filter(({ topic }) => host.auth.allows(this.#principal, onBlobLog(topic, AclOperation.DESCRIBE)))
      .map(({ name }) => name)
  }

  summarize(name: string): Promise<ExportRow> {
    const { host } = this.#context
    return this.#soon(this.describe(name)).catch(error => ({
      name,
      problem: (error instanceof CommandError ? error : apiFailureOf(error, host)).message,
    }))
  }

  async describe(name: string): Promise<ExportView> {
    const { host, kind } = this.#context
    const log = await this.#find(name)
    const [state, usage] = await Promise.all([kind.describe(log), log.usage()])
    const { membership } = host
    const endpoint = membership.members().find(({ nodeId }) => nodeId === membership.nodeId)?.endpoints[0]
    const asked = URL.parse(`http://${this.#header('host') ?? 'localhost'}`)?.hostname.replace(/[[\]]/g, '')
    // Under the broker's public name, a client on its machine would not have a loopback address.
    const isLocal = state.rules.every(({ range }) => isLoopbackIp(range))
    const server = isLocal ? 'localhost' : endpoint?.host || `${asked}`
    const command = endpoint ? kind.commandFor(name, { ...endpoint, host: server }) : ''
    const rules = state.rules.flatMap(({ isDefault, ...rule }) =>
      isDefault && host.auth.isProtected ? [] : [rule],
    )
    return { name, ...state, rules, ...usage, command }
  }

  async create(name: string, input: unknown): Promise<object> {
    const { logs } = this.#context
    const log = await logs.create(name, ownerOf(this.#principal.user)).catch(async error => {
      const found = await logs.find(name, true)
      if (!found) throw error
      return found
    })
    return this.#run(log, 'initialize', { rules: LOCALHOST_RULES, ...(input as object) })
  }

  async change(name: string, command: string, input: unknown): Promise<object> {
    return this.#run(await this.#find(name), command, input)
  }

  async delete(name: string, isForced: boolean): Promise<object> {
    const { kind } = this.#context
    const log = await this.#find(name, true)
    const unlessUnfinished = (error: unknown) => {
      if (error instanceof CommandError) return undefined
      if (!(error instanceof KafkaError)) throw error
      throw apiError(
        503,
        error.error,
        `cannot determine whether ${name} is in use: --force deletes it anyway`,
      )
    }
    const { holder } = (isForced ? undefined : await kind.describe(log).catch(unlessUnfinished)) ?? {}
    if (holder?.hasLease)
      throw new CommandError('InUse', `${holder.name} holds ${name}: disconnect it first, or add --force`)
    return this.#logged(log, 'delete', log.delete())
  }

  #soon<Output>(work: Promise<Output>): Promise<Output> {
    const late = () => new KafkaError('LEADER_NOT_AVAILABLE', 'its leader is not responding')
    return withTimeout(this.#context.host.clock, LIST_WAIT_MS, work, late, 'list-exports')
  }

  #run(log: BlobLog<BlobMachine>, command: string, input: unknown): Promise<object> {
    return this.#logged(log, command, log.write(command, input as never))
  }

  async #logged({ topic }: BlobLog<BlobMachine>, change: string, outcome: Promise<unknown>): Promise<object> {
    const output = await outcome.catch(error => {
      if (!(error instanceof KafkaError) || NOT_DONE.has(error.error)) throw error
      const advice = 'check with `describe` before you try again'
      throw apiError(504, 'OUTCOME_UNKNOWN', `the change may have been applied (${error.message}): ${advice}`)
    })
    const { user, host: client } = this.#principal
    const fields = { event: 'export-change', topic, change, user, client }
    this.#context.host.logger.info(fields, `a user changed a ${this.#context.kind.noun}`)
    return output ?? {}
  }

  async #find(name: string, isFresh = false): Promise<BlobLog<BlobMachine>> {
    const { kind, logs } = this.#context
    const log = await logs.find(name, isFresh)
    if (!log) throw apiError(404, 'NOT_FOUND', `there is no ${kind.noun} ${name}`)
    return log
  }
}
