/**
 * A declaration that a broker has been started with. The broker only creates what is missing: whoever changes
 * existing things should see the plan first, and a broker with an older file must not undo that.
 *
 * Users and ACLs are not created here, but by `bootstrap-users`, in one batch and only in a new cluster.
 */
import type { GenericSchema } from 'valibot'
import type { DeclaredTopics } from '../broker/admin/topic-creation.ts'
import type { DeclaredAccess } from '../broker/authentication/bootstrap-users.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { ownClientOf } from '../broker/service-clients/own-client.ts'
import { SAFE_FACTOR } from '../cluster/balance/growth.ts'
import { planQuotaAlteration } from '../cluster/controller/client-quota-alteration.ts'
import { ClientQuotas } from '../cluster/metadata/client-quotas.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { ServedBroker } from '../server/served-broker.ts'
import { type RegistryControl, UncheckedRegistry } from '../services/registry/contract.ts'
import { DEFAULT_FACTOR } from '../settings/default-replication.ts'
import { parseGroupSettings } from '../settings/group-settings.ts'
import type { Config } from '../settings/load.ts'
import { requireTierRules } from '../settings/tiering/topic-rules.ts'
import { parseTopicSettings } from '../settings/topic-settings.ts'
import { type ApplyTarget, readClusterState } from './cluster-state.ts'
import {
  configTextsOf,
  type Declaration,
  type DeclaredResource,
  type DeclaredTopic,
  EMPTY_DECLARATION,
  placeOfSetting,
} from './declaration.ts'
import { executeSteps, mayResolveItself, problemOf, type StepOutcome, validateSteps } from './execute.ts'
import { type ApplyStep, planChanges } from './plan.ts'
import { ApplyRefusedError, DeclarationError, type DeclarationProblem } from './problems.ts'
import { RegistryApi } from './schemas/registry-api.ts'
import { withSettingAdvice } from './setting-changes.ts'

/** A running broker. */
export interface DeclaringBroker extends Pick<ServedBroker, 'use'> {
  readonly context: BrokerContext
}

export interface CreationReport {
  /** The steps that must wait for other brokers. */
  readonly deferred: readonly DeclarationProblem[]
  /** The differences that a start leaves as they are. */
  readonly differences: readonly DeclarationProblem[]
  /** The differences that `loggerhead apply` cannot remove either. Each has its own remedy. */
  readonly conflicts: readonly DeclarationProblem[]
}

const TIMEOUT_MS = 15_000

export class BrokerDeclaration implements DeclaredAccess, DeclaredTopics {
  readonly declaration: Declaration
  /** The replication factors that were lowered. */
  readonly lowered: readonly DeclarationProblem[]
  readonly #topics: ReadonlyMap<string, DeclaredTopic>

  /**
   * Throws a `DeclarationError` if a broker with this configuration would refuse a setting or a quota.
   * Replication factors are lowered to `replicasMax`, so that the file for production also suits a laptop.
   */
  constructor(declaration: Declaration, config: Config, replicasMax = config.quorum ? Infinity : 1) {
    requireAcceptable(declaration, config)
    const excessive = declaration.topics.filter(({ replicas }) => replicas && replicas.value > replicasMax)
    const topics = declaration.topics.map(({ replicas, ...topic }) => {
      if (!replicas || replicas.value <= replicasMax) return { ...topic, replicas }
      // With the default, the topic gets its three replicas when the cluster grows.
      const follows = replicas.value >= SAFE_FACTOR && config.value(DEFAULT_FACTOR) === replicasMax
      return { ...topic, replicas: follows ? undefined : { ...replicas, value: replicasMax } }
    })
    this.declaration = { ...declaration, topics }
    this.#topics = new Map(topics.map(topic => [topic.name, topic]))
    this.lowered = excessive.map(({ name, replicas }) => ({
      place: replicas!.place,
      message:
        `topic ${name} gets only ${replicasMax} of ${replicas!.value} replicas, because there are not ` +
        'enough brokers',
    }))
  }

  findTopic(name: string): ReturnType<DeclaredTopics['findTopic']> {
    const topic = this.#topics.get(name)
    return (
      topic && {
        partitions: topic.partitions?.value ?? -1,
        replicationFactor: topic.replicas?.value ?? -1,
        configs: Array.from(topic.config, ([name, { value }]) => ({ name, value })),
      }
    )
  }

  get knownUsers(): DeclaredAccess['knownUsers'] {
    return this.declaration.users.flatMap(({ name, password }) =>
      typeof password === 'string' ? [[name, password] as const] : [],
    )
  }

  readAccess(): ReturnType<DeclaredAccess['readAccess']> {
    const { users, acls } = this.declaration
    const missing = users.flatMap(({ password }) => (typeof password === 'string' ? [] : password))
    if (missing.length > 0) throw new DeclarationError(missing)
    return {
      users: this.knownUsers,
      acls: acls.map(({ acl }) => acl),
    }
  }

  /**
   * Creates the missing topics, group settings, quotas and subjects, and logs each. Other brokers may do the
   * same at the same time. Rejects with an `ApplyRefusedError`, or with an error that may be temporary.
   *
   * Pass the same `settled` to repeated attempts. Then a topic that is deleted between them stays deleted.
   */
  async createMissing(broker: DeclaringBroker, settled = new Set<string>()): Promise<CreationReport> {
    const { subjects, topics, groups, quotas } = this.declaration
    const target = {
      client: ownClientOf(broker.context, TIMEOUT_MS),
      registry: async () => new OwnRegistry(await broker.use(UncheckedRegistry, undefined)),
    }
    const report = { deferred: [], differences: [], conflicts: [] }
    try {
      // The registry may lack a leader while the controller works, so topics do not wait for it.
      for (const part of [{ topics, groups, quotas }, { subjects }])
        await createPart(
          target,
          { ...EMPTY_DECLARATION, ...part },
          { logger: broker.context.logger, settled, report },
        )
      return report
    } finally {
      await target.client.close()
    }
  }
}

interface CreationRun extends Pick<BrokerContext, 'logger'> {
  /** The topics that have been seen to exist. */
  readonly settled: Set<string>
  readonly report: { readonly [Name in keyof CreationReport]: DeclarationProblem[] }
}

async function createPart(target: ApplyTarget, part: Declaration, run: CreationRun): Promise<void> {
  const { logger, settled, report } = run
  const state = await readClusterState(target, part)
  const { steps, conflicts } = planChanges(part, state)
  for (const name of state.topics.keys()) settled.add(name)
  const changes = steps.filter(({ isCreation }) => !isCreation)
  for (const { place, description } of changes) report.differences.push({ place, message: description })
  for (const conflict of conflicts) report.conflicts.push(conflict)

  const isTopic = (step: ApplyStep) => step.action === 'create-topic'
  const settle = (outcomes: readonly StepOutcome[]) => {
    const failed = outcomes.filter(({ error }) => error && !wasCreatedByOther(error))
    const refused = failed.filter(outcome => !mayResolveItself(outcome))
    if (refused.length > 0) throw new ApplyRefusedError(refused.map(problemOf))
    for (const outcome of failed) report.deferred.push(problemOf(outcome))
  }
  const missing = steps.filter(step => step.isCreation && !(isTopic(step) && settled.has(step.name)))
  const invalid = await validateSteps(target, missing)
  settle(invalid)
  const skipped = new Set(invalid.map(({ step }) => step))
  for await (const outcomes of executeSteps(
    target,
    missing.filter(step => !skipped.has(step)),
  )) {
    for (const { step } of outcomes.filter(({ error }) => !error)) {
      const { action, name, place, description } = step
      if (isTopic(step)) settled.add(name)
      logger.info({ event: 'apply', action, resource: name, place }, `applied: ${description}`)
    }
    settle(outcomes)
  }
}

function wasCreatedByOther(error: Error): boolean {
  return error instanceof KafkaError && error.error === 'TOPIC_ALREADY_EXISTS'
}

/** Runs the controller's own checks, so that a bad file stops a start before it has changed anything. */
function requireAcceptable({ topics, groups, quotas }: Declaration, config: Config): void {
  const problems: DeclarationProblem[] = []
  const check = (kind: string, resource: DeclaredResource, run: (texts: Map<string, string>) => unknown) => {
    try {
      run(configTextsOf(resource))
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      const message = `${kind} ${resource.name}: ${withSettingAdvice(error.message)}`
      problems.push({ place: placeOfSetting(resource, error.message), message })
    }
  }
  for (const topic of topics)
    check('topic', topic, texts => {
      const settings = Array.from(texts, ([name, value]) => ({ name, value }))
      requireTierRules({ name: topic.name, wanted: parseTopicSettings(config, settings) }, config)
    })
  for (const group of groups) check('group', group, texts => parseGroupSettings(config, texts))
  for (const { entity: parts, values, place } of quotas) {
    const entity = new Map(parts.map(({ type, name }) => [type, name]))
    const ops = Array.from(values, ([key, value]) => ({ key, value, remove: false }))
    const { error } = planQuotaAlteration(new ClientQuotas(), [{ entity, ops }]).results[0]!
    if (error) problems.push({ place, message: error.message })
  }
  if (problems.length > 0) throw new DeclarationError(problems)
}

class OwnRegistry extends RegistryApi {
  readonly #control: RegistryControl

  constructor(control: RegistryControl) {
    super()
    this.#control = control
  }

  /** The broker's own registry is of the same build, so its responses need no check. */
  read<Result>(
    _: GenericSchema<Result, unknown>,
    method: string,
    path: string,
    request?: object,
  ): Promise<Result> {
    return this.#control.request(method, path, request)
  }
}
