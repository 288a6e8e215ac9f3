/**
 * Reads what a cluster has of the things in a declaration. It asks about nothing else, so a file with only
 * topics needs neither a registry nor rights on the cluster.
 */
import { urlPath } from '../base/http/url-path.ts'
import { findAcls } from '../client/admin/acls.ts'
import { describeConfigs } from '../client/admin/configs.ts'
import { comparePassword, type PasswordComparison } from '../client/admin/password-comparison.ts'
import { findQuotas } from '../client/admin/quotas.ts'
import { type DescribedUser, listUsers } from '../client/admin/users.ts'
import type { KnownTopic } from '../client/cluster-view.ts'
import { topicErrorOf } from '../client/error-response.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { isTemporary } from '../client/retry.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../security/acl.ts'
import { aclKey } from '../security/acls.ts'
import {
  type Declaration,
  type DeclaredResource,
  type DeclaredSubject,
  type DeclaredUser,
  entityName,
} from './declaration.ts'
import type { ClusterState, PresentSettings, PresentSubject, PresentTopic } from './plan.ts'
import { ApplyRefusedError } from './problems.ts'
import { type RegistryApi, RegistryConfig, registryStatusOf } from './schemas/registry-api.ts'
import { judgeSchemas, SchemaFileError } from './schemas/schema-files.ts'

/** The clients with which a declaration is applied. */
export interface ApplyTarget {
  readonly client: KafkaClient
  /** Only called if schemas are declared. */
  registry(): Promise<RegistryApi>
}

const REQUESTS_IN_FLIGHT = 16
/** What the caller needs to read each kind of thing. Kafka's refusals do not say it. */
const RIGHTS: Readonly<Record<string, string>> = {
  topic: 'DESCRIBE on the topic, and DESCRIBE_CONFIGS if it has declared settings',
  group: 'DESCRIBE_CONFIGS on the group',
  users: 'DESCRIBE on the cluster',
  ACLs: 'DESCRIBE on the cluster',
  quotas: 'DESCRIBE_CONFIGS on the cluster',
}
const ALL_ACLS = {
  resourceType: ResourceType.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal: null,
  host: null,
  operation: AclOperation.ANY,
  permission: AclPermission.ANY,
}

/** Rejects with an `ApplyRefusedError` if the cluster does not let the client read something. */
export async function readClusterState(target: ApplyTarget, declaration: Declaration): Promise<ClusterState> {
  const { client } = target
  const { topics, subjects, groups, users, acls, quotas } = declaration
  const known = topics.length === 0 ? [] : await client.refresh(topics.map(({ name }) => name))
  const byName = new Map(known.map(topic => [topic.name, topic]))
  const present = topics.filter(
    ({ name }) => byName.get(name)?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  )
  const listIfDeclared = <T>(
    [first]: readonly { place: string }[],
    what: string,
    list: () => Promise<T[]>,
  ) => (first ? blaming(first.place, what, RIGHTS[what], list) : [])
  const [allUsers, allAcls, allQuotas] = [
    await listIfDeclared(users, 'users', () => listUsers(client)),
    await listIfDeclared(acls, 'ACLs', () => findAcls(client, [ALL_ACLS])),
    await listIfDeclared(quotas, 'quotas', () => findQuotas(client, [])),
  ]
  const described = new Map(allUsers.map(user => [user.name, user]))
  const presentUsers = users.filter(({ name }) => described.has(name))
  return {
    topics: await readEach(present, 'topic', topic => readTopic(client, topic, byName.get(topic.name)!)),
    groups: await readEach(groups, 'group', group => readSettings(client, 'group', group)),
    subjects: await readEach(subjects, 'subject', async one => readSubject(await target.registry(), one)),
    users: await readEach(presentUsers, 'user', user => readUser(client, user, described.get(user.name)!)),
    acls: new Set(allAcls.map(aclKey)),
    quotas: new Map(allQuotas.map(({ entity, values }) => [entityName(entity), values])),
  }
}

/** Runs a request. A lasting refusal becomes an `ApplyRefusedError` with the place of its cause. */
async function blaming<T>(
  place: string,
  what: string,
  right: string | undefined,
  request: () => Promise<T>,
): Promise<T> {
  try {
    return await request()
  } catch (error) {
    const isDenied = right && error instanceof KafkaError && error.error.endsWith('_AUTHORIZATION_FAILED')
    const reason = isDenied ? `missing permission: ${right} (${error.error})` : findRefusal(error)
    throw reason === undefined ? error : new ApplyRefusedError([{ place, message: `${what}: ${reason}` }])
  }
}

/** Returns the text of an error of the brokers or the registry, unless another attempt might succeed. */
export function findRefusal(error: unknown): string | undefined {
  if (error instanceof KafkaError) {
    if (isTemporary(error)) return undefined
    const { error: name, message } = error
    return message === name ? name : `${message.replace(/[.\s]+$/, '')} (${name})`
  }
  const isRefusal = error instanceof SchemaFileError || (registryStatusOf(error) ?? 500) < 500
  return isRefusal ? (error as Error).message : undefined
}

async function readEach<Item extends { name: string; place: string }, Result>(
  items: readonly Item[],
  kind: string,
  read: (item: Item) => Promise<Result>,
): Promise<Map<string, Result>> {
  const results = new Map<string, Result>()
  const readOne = async (item: Item) =>
    results.set(item.name, await blaming(item.place, `${kind} ${item.name}`, RIGHTS[kind], () => read(item)))
  for (let at = 0; at < items.length; at += REQUESTS_IN_FLIGHT)
    await Promise.all(items.slice(at, at + REQUESTS_IN_FLIGHT).map(readOne))
  return results
}

async function readTopic(
  client: KafkaClient,
  declared: DeclaredResource,
  { name, errorCode, partitions }: KnownTopic,
): Promise<PresentTopic> {
  const error = topicErrorOf(name, errorCode)
  if (error) throw error
  // A partition that is being moved lists its old and its new replicas.
  const replicas = partitions.reduce((least, one) => Math.min(least, one.replicas.length), Infinity)
  return { partitions: partitions.length, replicas, config: await readSettings(client, 'topic', declared) }
}

async function readSettings(
  client: KafkaClient,
  type: 'topic' | 'group',
  { name, config }: DeclaredResource,
): Promise<PresentSettings> {
  const values = config.size === 0 ? [] : await client.retry(() => describeConfigs(client, { type, name }))
  return new Map(values.map(one => [one.name, { value: one.value, isOwn: one.source === type }]))
}

async function readUser(
  client: KafkaClient,
  { password }: DeclaredUser,
  user: DescribedUser,
): Promise<PasswordComparison> {
  if (typeof password === 'string') return comparePassword(client, user, password)
  return new Map(user.mechanisms.map(mechanism => [mechanism, undefined]))
}

async function readSubject(registry: RegistryApi, subject: DeclaredSubject): Promise<PresentSubject> {
  const { name, files, compatibility } = subject
  const config = await registry.find(RegistryConfig, 'GET', urlPath`/config/${name}`)
  const level = config?.compatibilityLevel ?? undefined
  const newLevel = compatibility === level ? undefined : compatibility
  return {
    latestVersion: (await registry.versionsOf(name)).at(-1),
    compatibility: level,
    verdicts: await judgeSchemas(registry, files, { newLevel }),
  }
}
