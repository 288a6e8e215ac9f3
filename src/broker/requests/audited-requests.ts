/**
 * Lists the requests of Kafka that can delete data, or make consumers skip it, and tells the audit log what
 * each has done. The broker that carries a request out reports it, which for most is the controller.
 */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdoptPartitions } from '../../protocol/messages/adopt-partitions.ts'
import type { DeleteAccessKey } from '../../protocol/messages/delete-access-key.ts'
import type * as apis from '../../protocol/messages/index.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../protocol/schema.ts'
import type { AuditEntry } from '../../security/audit-log.ts'
import { isSecretSetting } from '../../settings/load.ts'
import type { AnyBody, RequestContext } from './request-context.ts'

type Apis = typeof apis & { AdoptPartitions: typeof AdoptPartitions; DeleteAccessKey: typeof DeleteAccessKey }
type Effect = Omit<AuditEntry, 'action'>
type Describe<Of> = Of extends AnyApi ? (request: RequestOf<Of>, response: ResponseOf<Of>) => Effect[] : never
type Outcome = { readonly errorCode?: number | undefined }

/** A change that has timed out may still happen. */
const isDone = ({ errorCode }: Outcome) => !errorCode || errorCode === ErrorCode.REQUEST_TIMED_OUT

const AUDITED: { [Name in keyof Apis]?: Describe<Apis[Name]> } = {
  DeleteTopics: (_, { responses }) =>
    responses
      .filter(isDone)
      .map(({ name, topicId }) => ({ target: name ?? '', detail: `id ${topicId}`, isWhole: true })),
  DeleteRecords: (_, { topics }) =>
    topics
      .flatMap(({ name, partitions }) =>
        ofParts(name, partitions, one => `partition ${one.partitionIndex} begins at ${one.lowWatermark}`),
      )
      .map(effect => ({ ...effect, isWhole: true })),
  DeleteGroups: (_, { results }) =>
    results.filter(isDone).map(one => ({ target: one.groupId, isWhole: true })),
  OffsetDelete: ({ groupId }, { topics }) =>
    topics.flatMap(({ name, partitions }) =>
      ofParts(groupId, partitions, one => `${name}-${one.partitionIndex}`),
    ),
  DeleteShareGroupOffsets: ({ groupId }, { responses }) => ofParts(groupId, responses, one => one.topicName),
  AlterShareGroupOffsets: ({ groupId }, { responses }) =>
    responses.flatMap(({ topicName, partitions }) =>
      ofParts(groupId, partitions, one => `${topicName}-${one.partitionIndex}`),
    ),
  DeleteShareGroupState: ofShareStates,
  InitializeShareGroupState: ofShareStates,
  WriteShareGroupState: ofShareStates,
  AlterConfigs: (request, response) => ofSettings(request, response, ['delete all other settings']),
  IncrementalAlterConfigs: ofSettings,
  AlterPartitionReassignments: (_, { responses }) =>
    responses.flatMap(({ name, partitions }) =>
      ofParts(name, partitions, one => `partition ${one.partitionIndex}`),
    ),
  // Type 0 elects preferred leaders. An unclean election may give up records.
  ElectLeaders: ({ electionType, allowEmpty }, { replicaElectionResults }) =>
    (electionType === 0 ? [] : replicaElectionResults).flatMap(({ topic, partitionResult }) =>
      ofParts(topic, partitionResult, part => `partition ${part.partitionId} allowEmpty=${allowEmpty}`),
    ),
  AdoptPartitions: ({ isForced, discards }, { topics }) =>
    topics.flatMap(({ topic, partitions }) =>
      ofParts(topic, partitions, part => `partition ${part.partition} force=${isForced} discard=${discards}`),
    ),
  DeleteAccessKey: ({ accessKeyId }) => [{ target: accessKeyId }],
  WriteTxnMarkers: (_, { markers }) =>
    markers.flatMap(({ producerId, topics }) =>
      topics.flatMap(({ name, partitions }) =>
        ofParts(name, partitions, one => `producer ${producerId} in partition ${one.partitionIndex}`),
      ),
    ),
  UnregisterBroker: ({ brokerId }) => [{ target: `node ${brokerId}` }],
  UnregisterController: ({ controllerId }) => [{ target: `node ${controllerId}` }],
  RemoveRaftVoter: ({ voterId }) => [{ target: `node ${voterId}` }],
}

export function isAudited({ name }: AnyApi): boolean {
  return name in AUDITED
}

/** Reports a request of an API that `isAudited`. A broker's own requests only follow from others. */
export function audit({ name }: AnyApi, request: AnyBody, response: AnyBody, context: RequestContext): void {
  const { user, clientHost: host, isInternal } = context.session
  if (isInternal || request.validateOnly || !isDone(response)) return
  for (const effect of AUDITED[name as keyof typeof AUDITED]!(request as never, response as never))
    context.broker.audit.record({ user, host }, { action: name, ...effect })
}

/** A line has no room for more. */
const PARTS_MAX = 50

function ofParts<Part extends Outcome>(
  target: string,
  parts: readonly Part[],
  show: (part: Part) => string,
): Effect[] {
  const done = parts.filter(isDone).slice(0, PARTS_MAX)
  return done.length > 0 ? [{ target, detail: done.map(show).join(', ') }] : []
}

function ofShareStates(
  { groupId }: { readonly groupId: string },
  { results }: ResponseOf<typeof apis.DeleteShareGroupState>,
): Effect[] {
  return results.flatMap(({ topicId, partitions }) =>
    ofParts(groupId, partitions, one => `${topicId}-${one.partition}`),
  )
}

const RESOURCES: Readonly<Record<number, string>> = {
  [ConfigResourceCode.TOPIC]: 'topic',
  [ConfigResourceCode.BROKER]: 'broker',
  [ConfigResourceCode.BROKER_LOGGER]: 'loggers of broker',
  [ConfigResourceCode.GROUP]: 'group',
}
/** The operations of IncrementalAlterConfigs, by their codes. */
const OPERATIONS = ['set', 'delete', 'append', 'subtract']

/** Each change has its own line, so that a long value cannot push the next one out of the log. */
function ofSettings(
  { resources }: RequestOf<typeof apis.AlterConfigs> | RequestOf<typeof apis.IncrementalAlterConfigs>,
  { responses }: ResponseOf<typeof apis.AlterConfigs>,
  implied: readonly string[] = [],
): Effect[] {
  const targetOf = (one: { resourceType: number; resourceName: string }) =>
    `${RESOURCES[one.resourceType]} ${one.resourceName || 'defaults'}`
  const done = new Set(responses.filter(one => isDone(one) && one.resourceType in RESOURCES).map(targetOf))
  return resources.flatMap(resource => {
    if (!done.has(targetOf(resource))) return []
    const changes = resource.configs.map(change => {
      const { name, value } = change
      const isHidden = resource.resourceType === ConfigResourceCode.BROKER && isSecretSetting(name)
      const operation = OPERATIONS['configOperation' in change ? Number(change.configOperation) : 0]
      return `${operation} ${name}${value === null || isHidden ? '' : `=${value}`}`
    })
    return [...changes, ...implied].map(detail => ({ target: targetOf(resource), detail, isWhole: true }))
  })
}
