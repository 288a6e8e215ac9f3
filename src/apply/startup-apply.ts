/**
 * Applies `loggerhead.apply.file` and `KAFKA_CREATE_TOPICS` while a broker starts, and decides how long its
 * readiness waits for that.
 *
 * Invariants:
 * - Readiness waits for absent brokers at most `PATIENCE_MS`, because a rollout may start them only after
 *   this one is ready. The remaining steps are retried in the background, and are a warning until then.
 * - A refusal stops the start only if the cluster has no topic. Otherwise, the state of the cluster could
 *   keep all its brokers from starting.
 */
import { backoffMs } from '../base/backoff.ts'
import type { HealthCheck } from '../base/health-check.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { aclKey } from '../security/acls.ts'
import type { Config } from '../settings/load.ts'
import { BrokerDeclaration, type CreationReport, type DeclaringBroker } from './broker-declaration.ts'
import { createTopicsSourceOf } from './create-topics-variable.ts'
import { EMPTY_DECLARATION } from './declaration.ts'
import { type DeclarationInputs, loadDeclaration, loadDeclarationFile } from './load-declaration.ts'
import { ApplyRefusedError, DeclarationError, type DeclarationProblem, problemText } from './problems.ts'

/** Brokers that are started together find each other within this time. */
const PATIENCE_MS = 5_000
const BACKOFF = { minMs: 200, maxMs: 5_000 }
const LISTED_MAX = 10

export class StartupApply {
  readonly declared: BrokerDeclaration
  readonly #ready = Promise.withResolvers<void>()
  readonly #stopping = new AbortController()
  #isReady = false
  /** What has gone wrong in the latest attempt. */
  #problem: string | undefined

  /** Rejects with a `DeclarationError`. If the file and the variable have the same topic, the file wins. */
  static async load(config: Config, inputs: DeclarationInputs): Promise<StartupApply> {
    const file = config.value('loggerhead.apply.file')
    const ofFile = file ? await loadDeclarationFile(file, inputs) : EMPTY_DECLARATION
    const ofVariable = await loadDeclaration(createTopicsSourceOf(inputs.env), inputs)
    const others = ofVariable.topics.filter(({ name }) => !ofFile.topics.some(topic => topic.name === name))
    return new StartupApply(
      new BrokerDeclaration({ ...ofFile, topics: [...ofFile.topics, ...others] }, config),
    )
  }

  constructor(declared: BrokerDeclaration) {
    this.declared = declared
  }

  health(): HealthCheck[] {
    const reason = this.#problem ?? (this.#isReady ? undefined : 'the declared resources are being created')
    return [{ name: 'apply', ok: this.#isReady, ...(reason && { reason }) }]
  }

  /** Resolves when readiness no longer waits. Rejects with a `DeclarationError` if the start must fail. */
  run(broker: DeclaringBroker): Promise<void> {
    const { context } = broker
    const { clock, tasks, config } = context
    // A dedicated controller leaves this to the brokers, which may be started only when it is ready.
    if (config.listeners.length === 0) this.#becomeReady()
    if (this.#isReady) return this.#ready.promise
    this.#logNotices(context)
    const { signal } = this.#stopping
    const patienceEnd = clock.mono() + PATIENCE_MS
    // A request can hang while a broker is absent, so this does not wait for the end of an attempt.
    const watch = tasks.start('apply-readiness', { everyMs: BACKOFF.minMs, signal }, () => {
      if (!this.#isReady && clock.mono() >= patienceEnd && (this.#problem || lacksBroker(context))) {
        this.#problem ??= 'the declared resources are waiting for unavailable brokers'
        context.logger.warn({ event: 'apply-deferred' }, `continuing in the background: ${this.#problem}`)
        this.#becomeReady()
      }
      if (this.#isReady) watch.stop()
    })
    const settled = new Set<string>()
    let retries = 0
    tasks.start('apply', { signal }, async () =>
      (await this.#attempt(broker, settled)) ? undefined : backoffMs(retries++, BACKOFF),
    )
    return this.#ready.promise
  }

  close(): void {
    this.#stopping.abort()
  }

  /** Returns whether this was the last attempt. */
  async #attempt(broker: DeclaringBroker, settled: Set<string>): Promise<boolean> {
    const { logger, cluster } = broker.context
    try {
      const report = await this.declared.createMissing(broker, settled)
      this.#problem = report.deferred.length > 0 ? summarize(report.deferred) : undefined
      if (this.#problem) return false
      this.#logDifferences(broker.context, report)
    } catch (error) {
      const isRefused = error instanceof ApplyRefusedError
      this.#problem = isRefused
        ? summarize(error.problems)
        : `the declared resources cannot be created yet: ${error}`
      if (!isRefused) return false
      if (!this.#isReady && cluster.metadata.partitionCount === 0) {
        this.close()
        this.#ready.reject(new DeclarationError(error.problems))
        return true
      }
      logger.error({ event: 'apply-refused' }, `${this.#problem}. Correct the file, and run loggerhead apply`)
    }
    this.#becomeReady()
    return true
  }

  #becomeReady(): void {
    this.#isReady = true
    this.#ready.resolve()
  }

  #logNotices({ logger, authorizer }: BrokerContext): void {
    const { lowered, declaration } = this.declared
    const [acl] = authorizer ? [] : declaration.acls
    const unenforced = acl && { ...acl, message: 'ACLs have no effect until authorizer.class.name is set' }
    for (const problems of [lowered, unenforced ? [unenforced] : []])
      if (problems.length > 0) logger.warn({ event: 'apply-notice' }, summarize(problems))
  }

  #logDifferences({ logger, cluster: { metadata } }: BrokerContext, report: CreationReport): void {
    const { users, acls } = this.declared.declaration
    const differences = [
      ...report.differences,
      ...users
        .filter(({ name }) => !metadata.credentials.credentialsOf(name))
        .map(({ name, place }) => ({ place, message: `create user ${name}` })),
      ...acls
        .filter(({ acl }) => !metadata.acls.has(aclKey(acl)))
        .map(({ acl, place }) => ({ place, message: `create an ACL for ${acl.principal}` })),
    ]
    if (differences.length > 0)
      logger.warn(
        { event: 'apply-skipped', count: differences.length },
        'startup does not modify existing resources, and creates users and ACLs only in a new cluster. Run ' +
          `loggerhead apply to make these changes: ${summarize(differences)}`,
      )
    if (report.conflicts.length > 0) logger.warn({ event: 'apply-notice' }, summarize(report.conflicts))
  }
}

function lacksBroker({ cluster: { quorum, metadata, controllerId } }: BrokerContext): boolean {
  return quorum ? controllerId < 0 || [...metadata.brokers.keys()].some(id => !quorum.isAlive(id)) : false
}

function summarize(problems: readonly DeclarationProblem[]): string {
  const texts = [...new Set(problems.map(problemText))]
  const rest = texts.length - LISTED_MAX
  return texts.slice(0, LISTED_MAX).join('; ') + (rest > 0 ? `; and ${rest} more` : '')
}
