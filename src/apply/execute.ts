/**
 * Validates and runs the steps of a plan, with the ordinary requests of Kafka and of the schema registry.
 * Validation sends the same requests with `validateOnly`, so a file that the cluster refuses changes nothing.
 */
import { urlPath } from '../base/http/url-path.ts'
import { createAcls } from '../client/admin/acls.ts'
import { alterConfigs } from '../client/admin/configs.ts'
import { alterQuotas } from '../client/admin/quotas.ts'
import { setPassword } from '../client/admin/users.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { createOwnTopics } from '../client/own-topics.ts'
import { isTemporary } from '../client/retry.ts'
import { growTopics } from '../client/topics.ts'
import { KafkaError } from '../protocol/errors.ts'
import { DescribeCluster } from '../protocol/messages/describe-cluster.ts'
import { AclOperation } from '../security/acl.ts'
import { type ApplyTarget, findRefusal } from './cluster-state.ts'
import { placeOfSetting } from './declaration.ts'
import type { ApplyStep } from './plan.ts'
import type { DeclarationProblem } from './problems.ts'
import { registerSchemas } from './schemas/schema-files.ts'
import { withSettingAdvice } from './setting-changes.ts'

export interface StepOutcome {
  readonly step: ApplyStep
  /** Undefined if the step has succeeded. */
  readonly error: Error | undefined
}

type StepOf<Action extends ApplyStep['action']> = Extract<ApplyStep, { action: Action }>
type Errors = readonly (Error | undefined)[]

/** Few enough that the brokers create them within the timeout of one request. */
const TOPICS_PER_REQUEST = 25

/** Returns the steps that the cluster would refuse, each with its error. Changes nothing. */
export async function validateSteps(
  target: ApplyTarget,
  steps: readonly ApplyStep[],
): Promise<StepOutcome[]> {
  const outcomes: StepOutcome[] = []
  // Validation creates nothing, so one request for all topics is quick.
  for (const batch of batchesOf(steps, Infinity)) outcomes.push(...(await runBatch(target, batch, true)))
  return outcomes.filter(({ error }) => error)
}

/** Runs the steps in order, and yields the outcomes of each request. The caller decides whether to go on. */
export async function* executeSteps(
  target: ApplyTarget,
  steps: readonly ApplyStep[],
): AsyncGenerator<readonly StepOutcome[]> {
  for (const batch of batchesOf(steps, TOPICS_PER_REQUEST)) yield await runBatch(target, batch, false)
}

/** Describes a failed step, at the line of the value that has caused the failure. */
export function problemOf({ step, error }: StepOutcome): DeclarationProblem {
  const reason = findRefusal(error) ?? error!.message
  const message = `cannot ${step.description.split(': ')[0]}: ${reason}`
  if (step.action !== 'create-topic' && step.action !== 'configure') return { place: step.place, message }
  const code = error instanceof KafkaError ? error.error : undefined
  if (step.action === 'create-topic' && code === 'INVALID_REPLICATION_FACTOR')
    return { place: (step.declared.replicas ?? step).place, message }
  return { place: placeOfSetting(step.declared, reason), message: withSettingAdvice(message) }
}

/** All ACLs share one request: the first of them might take away the caller's right to add the others. */
function batchesOf(steps: readonly ApplyStep[], topicsMax: number): ApplyStep[][] {
  const batches: ApplyStep[][] = []
  for (const step of steps) {
    const last = batches.at(-1)
    const sizeMax = step.action === 'create-acl' ? Infinity : step.action === 'create-topic' ? topicsMax : 1
    if (last?.[0]?.action === step.action && last.length < sizeMax) last.push(step)
    else batches.push([step])
  }
  return batches
}

async function runBatch(target: ApplyTarget, batch: ApplyStep[], validateOnly: boolean) {
  const errors = await send(target, batch, validateOnly).catch((error: Error): Errors => {
    if (findRefusal(error) === undefined) throw error
    return batch.map(() => error)
  })
  return batch.map((step, index): StepOutcome => ({ step, error: errors[index] }))
}

async function send(target: ApplyTarget, batch: ApplyStep[], validateOnly: boolean): Promise<Errors> {
  const { client } = target
  const step = batch[0]!
  const { name } = step
  const options = { validateOnly }
  switch (step.action) {
    case 'create-topic': {
      const topics = (batch as StepOf<'create-topic'>[]).map(({ topic }) => topic)
      const results = await createOwnTopics(client, topics, options)
      const errors = new Map(results.map(({ topic, error }) => [topic, error]))
      return topics.map(topic => errors.get(topic.name))
    }
    case 'add-partitions':
      return [(await growTopics(client, new Map([[name, step.partitions]]), options))[0]?.error]
    case 'configure': {
      const changes = Array.from(step.values, ([name, value]) => ({ operation: 'set' as const, name, value }))
      await client.retry(async () => {
        const error = await alterConfigs(client, { type: step.kind, name }, changes, options)
        if (error) throw error
      })
      return []
    }
    case 'set-quotas':
      return [await alterQuotas(client, step.quota.entity, step.quota.values, options)]
    case 'create-user':
    case 'replace-password':
      if (typeof step.password !== 'string') return [new Error(step.password.message)]
      if (validateOnly) return requireAlterCluster(client)
      return [await setPassword(client, name, step.password, client.random, step.mechanisms)]
    case 'create-acl':
      if (validateOnly) return requireAlterCluster(client)
      return createAcls(
        client,
        (batch as StepOf<'create-acl'>[]).map(({ acl }) => acl),
      )
    // The registry has judged the schemas when the plan was made.
    case 'set-compatibility':
      if (!validateOnly)
        await (await target.registry()).send('PUT', urlPath`/config/${name}`, { compatibility: step.level })
      return []
    case 'register-schema':
      if (!validateOnly) await registerSchemas(await target.registry(), step.subject.files, {})
      return []
  }
}

/** The requests for users and ACLs have no `validateOnly`, so this checks the right that they need. */
async function requireAlterCluster(client: KafkaClient): Promise<Errors> {
  const response = await client.ask(DescribeCluster, { includeClusterAuthorizedOperations: true })
  if (response.clusterAuthorizedOperations & (1 << AclOperation.ALTER)) return []
  throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED', 'missing permission: ALTER on the cluster')
}

/** Returns whether a step might succeed later, when more brokers run or a leader has been elected. */
export function mayResolveItself({ error }: StepOutcome): boolean {
  return isTemporary(error) || (error instanceof KafkaError && error.error === 'INVALID_REPLICATION_FACTOR')
}
