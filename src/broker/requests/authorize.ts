/**
 * Refuses what a client may not do, before a handler sees it. `rights` has the table.
 *
 * If a request names several topics or groups, only those without the right are refused. The error is in the
 * same place of the response where Apache Kafka has it.
 */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { type ErrorName, KafkaError } from '../../protocol/errors.ts'
import type { CreatableTopic } from '../../protocol/messages/create-topics.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import { AclOperation, CLUSTER_NAME, ResourceType } from '../../security/acl.ts'
import { isSourceSetting } from '../../settings/tiering/source-settings.ts'
import { isGranted, isGrantedOnCluster, mayCreateTopic } from './access.ts'
import { mayManageAccess } from './access-management.ts'
import { cachedResponseShape, refuseAll } from './refuse-all.ts'
import type { AnyBody, PendingResponse, RequestContext } from './request-context.ts'
import { mergeRefused } from './response-error.ts'
import { topicOfEntry } from './response-shape.ts'
import { type ApiRight, rightOf } from './rights.ts'

interface Resource {
  readonly type: number
  readonly name: string
}

/** A request with more entries lets other work run between their checks. */
const CHECKS_AT_ONCE = 256

const errors: Readonly<Record<number, ErrorName>> = {
  [ResourceType.TOPIC]: 'TOPIC_AUTHORIZATION_FAILED',
  [ResourceType.GROUP]: 'GROUP_AUTHORIZATION_FAILED',
  [ResourceType.CLUSTER]: 'CLUSTER_AUTHORIZATION_FAILED',
}

/** Passes a request to its handler, without what the client may not do. */
export function authorize(
  api: AnyApi,
  request: AnyBody,
  context: RequestContext,
  handle: (request: AnyBody) => PendingResponse,
): PendingResponse {
  const right = rightOf(api.name)
  if (right.inHandler) return handle(request)
  const missing = missingForAll(right, request, context)
  if (missing) return refuse(api, request, context, missing)
  const { topics, groups, settings, waits } = right
  if (waits) return serveWaiting(api, request, context, handle)
  const operation = topics ?? groups ?? settings
  if (operation === undefined) return handle(request)
  const list = cachedResponseShape(api, context.version).levels[0]?.names?.list
  const entries = (list === undefined ? null : request[list]) as readonly unknown[] | null
  if (entries === null) return handle(request)
  const refused = new Map<unknown, ErrorName>()
  const check = (entry: unknown) => {
    const resource = resourceOf(right, entry, context)
    if (resource && !mayUse(resource, operation, context)) refused.set(entry, errors[resource.type]!)
    else if (operation === AclOperation.CREATE && !mayChooseShape(entry as CreatableTopic, context))
      refused.set(entry, 'CLUSTER_AUTHORIZATION_FAILED')
    else if (settings === AclOperation.ALTER_CONFIGS && !mayChooseTrust(entry as ConfigChange, context))
      refused.set(entry, 'CLUSTER_AUTHORIZATION_FAILED')
  }
  const serve = () =>
    refused.size === 0 ? handle(request) : serveRest(api, request, context, { list: list!, refused, handle })
  if (context.budget && entries.length > CHECKS_AT_ONCE)
    return context.budget.startEach(entries, check).then(serve)
  for (const entry of entries) check(entry)
  return serve()
}

/** Serves a request that waits for others. In the meantime, the client may lose the right to the response. */
async function serveWaiting(
  api: AnyApi,
  request: AnyBody,
  context: RequestContext,
  handle: (request: AnyBody) => PendingResponse,
): Promise<AnyBody | null> {
  const response = await handle(request)
  const missing = missingForAll(rightOf(api.name), request, context)
  return missing ? refuse(api, request, context, missing) : response
}

function mayUse({ type, name }: Resource, operation: number, context: RequestContext): boolean {
  if (type === ResourceType.TOPIC && operation === AclOperation.CREATE) return mayCreateTopic(context, name)
  return isGranted(context, operation, type, name)
}

/**
 * With a source, a new topic can show any topic in any store that the brokers reach. The replicas of an
 * internal topic decide how safe the offsets and transactions of all users are. Both choices need an
 * administrator.
 */
function mayChooseShape({ name, configs }: CreatableTopic, context: RequestContext): boolean {
  const isPrivileged =
    context.broker.internalTopics.find(name) !== undefined ||
    configs.some(config => isSourceSetting(config.name))
  return !isPrivileged || isGrantedOnCluster(context, AclOperation.ALTER)
}

/** With an authority of its own in the brokers' trust store, a client could join the cluster and read all. */
function mayChooseTrust({ configs }: ConfigChange, context: RequestContext): boolean {
  const changesTrust = configs.some(({ name }) => name.includes('ssl.truststore.'))
  return !changesTrust || mayManageAccess(context, AclOperation.ALTER_CONFIGS)
}

/** Serves the entries of a request that are not refused, and adds the errors of the others. */
async function serveRest(
  api: AnyApi,
  request: AnyBody,
  context: RequestContext,
  parts: {
    readonly list: string
    readonly refused: ReadonlyMap<unknown, ErrorName>
    readonly handle: (request: AnyBody) => PendingResponse
  },
): Promise<AnyBody | null> {
  const { list, refused, handle } = parts
  const entries = request[list] as readonly unknown[]
  const rest = entries.filter(entry => !refused.has(entry))
  let response = rest.length > 0 ? await handle({ ...request, [list]: rest }) : undefined
  for (const error of new Set(refused.values())) {
    const some = entries.filter(entry => refused.get(entry) === error)
    const refusal = refuse(api, { ...request, [list]: some }, context, error)
    response = response ? mergeRefused(cachedResponseShape(api, context.version), response, refusal) : refusal
  }
  return response ?? null
}

/** Returns the error for the whole request, or undefined if the client has the rights that it needs. */
function missingForAll(
  { cluster, group }: ApiRight,
  request: AnyBody,
  context: RequestContext,
): ErrorName | undefined {
  if (cluster !== undefined && !isGrantedOnCluster(context, cluster)) return 'CLUSTER_AUTHORIZATION_FAILED'
  if (group === undefined) return undefined
  const isMember = isGranted(context, group, ResourceType.GROUP, request.groupId as string)
  return isMember ? undefined : 'GROUP_AUTHORIZATION_FAILED'
}

/** Returns the resource that an entry of a request names. Undefined if there is no topic with its id. */
function resourceOf(right: ApiRight, entry: unknown, { broker }: RequestContext): Resource | undefined {
  if (right.groups !== undefined) return { type: ResourceType.GROUP, name: entry as string }
  if (right.settings !== undefined) return configuredBy(entry as ConfigEntry)
  const name = topicOfEntry(entry, id => broker.cluster.metadata.findTopicById(id)?.name)
  return name === undefined ? undefined : { type: ResourceType.TOPIC, name }
}

interface ConfigEntry {
  readonly resourceType: number
  readonly resourceName: string
}

interface ConfigChange extends ConfigEntry {
  readonly configs: readonly { readonly name: string }[]
}

function configuredBy({ resourceType, resourceName: name }: ConfigEntry): Resource {
  if (resourceType === ConfigResourceCode.TOPIC) return { type: ResourceType.TOPIC, name }
  if (resourceType === ConfigResourceCode.GROUP) return { type: ResourceType.GROUP, name }
  return { type: ResourceType.CLUSTER, name: CLUSTER_NAME }
}

function refuse(api: AnyApi, request: AnyBody, context: RequestContext, name: ErrorName): AnyBody {
  const { code, message } = new KafkaError(name)
  return refuseAll(api, request, context, { errorCode: code, errorMessage: message })
}
