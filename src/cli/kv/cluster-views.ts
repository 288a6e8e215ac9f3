/** The output of `member`, `endpoint` and `alarm`. */
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { AlarmResponse } from '../../services/etcd/grpc/alarm-method.ts'
import type { MemberListResponse } from '../../services/etcd/grpc/cluster-service.ts'
import { type MoveLeaderResponse, StatusResponse } from '../../services/etcd/grpc/maintenance-service.ts'
import { HashResponse } from './etcd-client.ts'
import { goQuote } from './go-text.ts'
import { headerFields, headerJson, idText } from './header-view.ts'
import { messageJson } from './message-json.ts'
import type { EtcdctlTable, EtcdctlView } from './output.ts'

/** Returns a view whose simple form has the rows of its table. */
function tabular(table: EtcdctlTable, forms: Omit<EtcdctlView, 'simple' | 'table'>): EtcdctlView {
  return { ...forms, table: () => table, simple: () => table.rows.map(row => row.join(', ')) }
}

/** Returns a list, or undefined if it is empty. */
const nonEmpty = <T>(list: readonly T[]) => (list.length > 0 ? list : undefined)

export function membersView(
  { header, members }: DecodedMessage<typeof MemberListResponse>,
  isHex: boolean,
): EtcdctlView {
  const idJson = (id: bigint) => (isHex ? idText(id) : id)
  const { cluster_id, member_id, ...others } = headerJson(header)
  const ids = { cluster_id: idJson(header?.clusterId ?? 0n), member_id: idJson(header?.memberId ?? 0n) }
  const table = {
    headings: ['ID', 'Status', 'Name', 'Peer Addrs', 'Client Addrs', 'Is Learner'],
    rows: members.map(({ id, name, peerUrls, clientUrls, isLearner }) => [
      idText(id),
      name === '' ? 'unstarted' : 'started',
      name,
      peerUrls.join(','),
      clientUrls.join(','),
      String(isLearner),
    ]),
  }
  return tabular(table, {
    *fields() {
      yield* headerFields(header, isHex)
      for (const { id, name, peerUrls, clientUrls, isLearner } of members) {
        yield `"ID" : ${idText(id, isHex)}`
        yield `"Name" : ${goQuote(name)}`
        for (const url of peerUrls) yield `"PeerURL" : ${goQuote(url)}`
        for (const url of clientUrls) yield `"ClientURL" : ${goQuote(url)}`
        yield `"IsLearner" : ${isLearner}`
        yield ''
      }
    },
    json: () => ({
      header: { ...ids, ...others },
      members: members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
        ID: idJson(id),
        name: name || undefined,
        peerURLs: nonEmpty(peerUrls),
        clientURLs: nonEmpty(clientUrls),
        isLearner: isLearner || undefined,
      })),
    }),
  })
}

export function movedView(
  { header }: DecodedMessage<typeof MoveLeaderResponse>,
  from: bigint,
  to: bigint,
): EtcdctlView {
  return {
    simple: () => [`Leadership transferred from ${idText(from)} to ${idText(to)}`],
    json: () => ({ header: header && headerJson(header) }),
  }
}

export interface EndpointStatus {
  readonly endpoint: string
  readonly status: DecodedMessage<typeof StatusResponse>
}

const STATUS_HEADINGS = [
  ...['endpoint', 'ID', 'version', 'storage version', 'db size', 'in use', 'percentage not in use', 'quota'],
  ...['is leader', 'is learner', 'raft term', 'raft index', 'raft applied index', 'errors'],
  ...['downgrade target version', 'downgrade enabled'],
]

export function endpointStatusView(list: readonly EndpointStatus[], isHex: boolean): EtcdctlView {
  const table = { headings: STATUS_HEADINGS, rows: list.map(statusRow) }
  return tabular(table, {
    *fields() {
      for (const one of list) yield* statusFields(one, isHex)
    },
    json: () =>
      list.map(({ endpoint, status }) => ({
        Endpoint: endpoint,
        Status: {
          // Unlike other messages, this one has no underscores in its names.
          ...Object.fromEntries(
            Object.entries(messageJson(StatusResponse, status)!).map(([name, value]) => [
              name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
              value,
            ]),
          ),
          header: headerJson(status.header),
        },
      })),
  })
}

function statusRow({ endpoint, status }: EndpointStatus): string[] {
  const { dbSize, dbSizeInUse } = status
  const usedPercent = dbSize === 0 ? 100 : Math.trunc((dbSizeInUse * 100) / dbSize)
  return [
    endpoint,
    idText(status.header?.memberId ?? 0n),
    status.version,
    status.storageVersion,
    sizeText(dbSize),
    sizeText(dbSizeInUse),
    `${100 - usedPercent}%`,
    sizeText(status.dbSizeQuota),
    String(status.leader === status.header?.memberId),
    String(status.isLearner),
    String(status.raftTerm),
    String(status.raftIndex),
    String(status.raftAppliedIndex),
    status.errors.join(', '),
    status.downgradeInfo?.targetVersion ?? '',
    String(status.downgradeInfo?.enabled ?? false),
  ]
}

function* statusFields({ endpoint, status }: EndpointStatus, isHex: boolean): Generator<string> {
  yield* headerFields(status.header, isHex)
  yield `"Version" : ${goQuote(status.version)}`
  yield `"StorageVersion" : ${goQuote(status.storageVersion)}`
  yield `"DBSize" : ${status.dbSize}`
  yield `"DBSizeInUse" : ${status.dbSizeInUse}`
  yield `"DBSizeQuota" : ${status.dbSizeQuota}`
  yield `"Leader" : ${idText(status.leader, false)}`
  yield `"IsLearner" : ${status.isLearner}`
  yield `"RaftIndex" : ${status.raftIndex}`
  yield `"RaftAppliedIndex" : ${status.raftAppliedIndex}`
  yield `"Errors" : [${status.errors.join(' ')}]`
  yield `"Endpoint" : ${goQuote(endpoint)}`
  yield `"DowngradeTargetVersion" : ${goQuote(status.downgradeInfo?.targetVersion ?? '')}`
  yield `"DowngradeEnabled" : ${status.downgradeInfo?.enabled ?? false}`
  yield ''
}

/** Returns a size in decimal units, such as `20 kB` or `2.1 GB`. */
function sizeText(bytes: number): string {
  if (bytes < 10) return `${bytes} B`
  const exponent = Math.floor(Math.log10(bytes) / 3)
  const tenths = Math.floor((bytes / 1000 ** exponent) * 10 + 0.5)
  const unit = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'][exponent]
  if (tenths < 100) return `${(tenths / 10).toFixed(1)} ${unit}`
  const whole = Math.floor(tenths / 10)
  // Go rounds a half to the even neighbour: 20.5 is 20.
  const isUp = tenths % 10 > 5 || (tenths % 10 === 5 && whole % 2 === 1)
  return `${isUp ? whole + 1 : whole} ${unit}`
}

export interface EndpointHealth {
  readonly endpoint: string
  readonly took: string
  /** Why the endpoint is not healthy. Undefined if it is. */
  readonly error: string | undefined
}

export function healthView(list: readonly EndpointHealth[]): EtcdctlView {
  return {
    // The others are errors, which the command prints itself.
    simple: () =>
      list
        .filter(({ error }) => error === undefined)
        .map(
          ({ endpoint, took }) => `${endpoint} is healthy: successfully committed proposal: took = ${took}`,
        ),
    fields: () =>
      list.flatMap(({ endpoint, took, error }) => [
        `"Endpoint" : ${goQuote(endpoint)}`,
        `"Health" : ${error === undefined}`,
        `"Took" : ${took}`,
        `"Error" : ${error ?? ''}`,
        '',
      ]),
    json: () =>
      list.map(({ endpoint, took, error }) => ({ endpoint, health: error === undefined, took, error })),
    table: () => ({
      headings: ['endpoint', 'health', 'took', 'error'],
      rows: list.map(({ endpoint, took, error }) => [
        endpoint,
        String(error === undefined),
        took,
        error ?? '',
      ]),
    }),
  }
}

export interface EndpointHash {
  readonly endpoint: string
  readonly answer: DecodedMessage<typeof HashResponse>
}

export function hashView(list: readonly EndpointHash[], isHex: boolean): EtcdctlView {
  const table = {
    headings: ['endpoint', 'hash', 'hash revision'],
    rows: list.map(({ endpoint, answer }) => [endpoint, String(answer.hash), String(answer.hashRevision)]),
  }
  return tabular(table, {
    fields: () =>
      list.flatMap(({ endpoint, answer }) => [
        ...headerFields(answer.header, isHex),
        `"Endpoint" : ${goQuote(endpoint)}`,
        `"Hash" : ${answer.hash}`,
        `"HashRevision" : ${answer.hashRevision}`,
        '',
      ]),
    json: () =>
      list.map(({ endpoint, answer }) => ({ Endpoint: endpoint, HashKV: messageJson(HashResponse, answer) })),
  })
}

const ALARMS = ['NONE', 'NOSPACE', 'CORRUPT']

export function alarmName(alarm: number): string {
  return ALARMS[alarm] ?? 'UNKNOWN'
}

export function alarmView(
  { header, alarms }: DecodedMessage<typeof AlarmResponse>,
  isHex: boolean,
): EtcdctlView {
  return {
    simple: () =>
      alarms.map(({ memberId, alarm }) => `memberID:${idText(memberId, false)} alarm:${alarmName(alarm)}`),
    fields: () => [
      ...headerFields(header, isHex),
      ...alarms.flatMap(({ memberId, alarm }) => [
        `"MemberID" : ${idText(memberId, isHex)}`,
        `"AlarmType" : ${alarmName(alarm)}`,
        '',
      ]),
    ],
    json: () => ({
      header: header && headerJson(header),
      alarms: nonEmpty(alarms.map(({ memberId, alarm }) => ({ memberID: memberId, alarm }))),
    }),
  }
}
