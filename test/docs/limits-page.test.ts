/**
 * Compares docs/reference/limits.md, which is written by hand, with the settings, the metrics and the tests.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { allSettings, type Services } from '../../src/services/catalogue.ts'
import { SERVICES } from '../../src/services/index.ts'
import { BROKER_LIMITS } from '../../src/settings/limit-hits.ts'

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
const page = read('docs/reference/limits.md')
const [named = '', fixed = ''] = page.split('## Fixed')

const ALL_LIMITS = [...BROKER_LIMITS, ...(SERVICES as Services).flatMap(({ limits = [] }) => limits)]

const codesIn = (text = '') => [...text.matchAll(/`([^`]+)`/g)].map(([, code]) => code!)
const cellsOf = (line: string) => line.split('|').slice(1, -1)

const rows = named
  .split('\n')
  .filter(line => /^\| [a-z]/.test(line))
  .map(cellsOf)
  .map(([limit = '', settings, fallback = '', over = '', use]) => ({
    limit: limit.trim(),
    settings: codesIn(settings),
    fallback: fallback.trim(),
    over,
    use: codesIn(use),
  }))

test('lists every limit that has a metric', () => {
  const first = rows.map(({ settings }) => settings[0]!)
  const uncounted = ['fetch.max.bytes']
  expect(first.filter(name => !uncounted.includes(name)).toSorted()).toEqual(ALL_LIMITS.toSorted())
})

test.each(rows)('says the name and the default of the setting for $limit', ({ settings, fallback }) => {
  for (const name of settings) expect(allSettings().get(name), name).toMatchObject({ ignored: undefined })
  const { setting } = allSettings().get(settings[0]!)!
  expect(fallback).toBe(`\`${setting.default}\``)
})

test.each(rows)('names existing metrics for $limit', ({ use }) => {
  const metrics = read('docs/reference/metrics.md')
  for (const name of use) expect(metrics).toContain(`| \`${name}\` |`)
})

test('names existing error codes', () => {
  const names = [...page.matchAll(/\b[A-Z]{3,}(?:_[A-Z]+)+\b/g)].map(([name]) => name)
  expect(names.length).toBeGreaterThan(10)
  for (const name of names) expect(Object.keys(ErrorCode)).toContain(name)
})

test('every limit with a metric is reached by a test', () => {
  const folders = [
    'test/limits',
    'src/broker',
    'src/broker/connections',
    'src/services/bus/core',
    'src/services/bus/http',
    'src/services/bus/mirror',
    'src/services/bus/proxy',
    'src/services/bus/push',
  ]
  const sources = folders.flatMap(folder =>
    readdirSync(new URL(`../../${folder}`, import.meta.url))
      .filter(name => name.endsWith('.test.ts'))
      .map(name => read(`${folder}/${name}`)),
  )
  const isReached = (limit: string) => {
    const name = limit.replaceAll('.', '\\.')
    return sources.some(text =>
      new RegExp(`(hitsOf\\(broker, |\\.get\\()'${name}'\\)|limit = '${name}'`).test(text),
    )
  }
  expect(ALL_LIMITS.filter(limit => !isReached(limit))).toEqual([])
})

test('fixed limits have the values of the source', () => {
  const places: Record<string, [path: string, text: string]> = {
    'time to authenticate': ['src/broker/connections/broker-authenticator.ts', 'LOGIN_MS = 10_000'],
    'time to receive a request': ['src/broker/connections/connection-limits.ts', 'receiveMs: 30_000'],
    'time without reading pending responses': [
      'src/broker/connections/connection-limits.ts',
      'stalledMs: 30_000',
    ],
    'request memory per connection': [
      'src/broker/connections/connection-limits.ts',
      'requestBytesMax: 2 * frameBytesMax',
    ],
    'queued requests per connection': ['src/broker/connections/connection-limits.ts', 'requestsMax: 1_000'],
    'unread responses per connection': [
      'src/broker/connections/connection-limits.ts',
      'responseBytesMax: 8 << 20',
    ],
    "memory for a request's arrays": ['src/protocol/reader.ts', 'heapRatio: 8'],
    'unknown tagged fields per structure': ['src/protocol/reader.ts', 'UNKNOWN_TAGS_MAX = 64'],
    'time that a request blocks the event loop': [
      'src/broker/connections/connection-limits.ts',
      'BLOCK_MS = 200',
    ],
    'connections queued at a limit, or per full HTTP/1.1 port': [
      'src/base/connection-queue.ts',
      'QUEUED_CONNECTIONS_MAX = 4_096',
    ],
    'clients tracked per quota type': ['src/broker/quotas/quota-accounts.ts', 'TRACKED_CLIENTS_MAX = 10_000'],
    'clients that push metrics': ['src/broker/telemetry/client-telemetry.ts', 'INSTANCES_MAX = 16_384'],
    'topic name length': ['src/storage/log/segment-names.ts', 'TOPIC_LENGTH_MAX = 249'],
    "length of a setting's value": ['src/settings/config-alterations.ts', 'VALUE_LENGTH_MAX = 32_767'],
    'characters in all settings of one resource': [
      'src/cluster/controller/limits.ts',
      'CONFIGS_LENGTH_MAX = 256 << 10',
    ],
    'memory for all settings, at two bytes per character': [
      'src/cluster/controller/limits.ts',
      'CONFIGS_BYTES = 32 << 20',
    ],
    'groups and client metrics with settings': [
      'src/cluster/controller/limits.ts',
      'CONFIG_RESOURCES_MAX = 10_000',
    ],
    'client quotas': ['src/cluster/controller/client-quota-alteration.ts', 'CLIENT_QUOTAS_MAX = 10_000'],
    "characters in a quota's entity names": [
      'src/cluster/controller/client-quota-alteration.ts',
      'NAMES_LENGTH_MAX = 1_000',
    ],
    'number of ACLs': ['src/cluster/controller/acl-alteration.ts', 'ACLS_MAX = 10_000'],
    'size of one ACL': ['src/cluster/controller/acl-alteration.ts', 'ACL_BYTES_MAX = 2_000'],
    'total size of ACLs': ['src/cluster/controller/acl-alteration.ts', 'ALL_BYTES_MAX = 2_000_000'],
    'filters per DeleteAcls request': ['src/cluster/controller/acl-alteration.ts', 'FILTERS_MAX = 1_000'],
    'unauthenticated connections to the controller listener': [
      'src/cluster/links/pre-auth-limiter.ts',
      'STRANGERS_MAX = 200',
    ],
    'key store or trust store size': ['src/certificates/listener-tls.ts', 'STORE_BYTES_MAX = 4 << 20'],
    'names in an ACME certificate': ['src/settings/security/certificate-settings.ts', 'ACME_NAMES_MAX = 25'],
    'connections to the ACME challenge port': ['src/server/challenge-port.ts', 'connectionsMax: 50'],
    'key length': ['src/kv/mvcc/range.ts', 'KEY_BYTES_MAX = 32_000'],
    "keys compared by a transaction's conditions": [
      'src/kv/mvcc/transaction-plan.ts',
      'comparedKeys: 1_000_000',
    ],
    'values that a transaction copies with `ignore_value`': [
      'src/kv/mvcc/transaction-plan.ts',
      'copiedBytes: 64 << 20',
    ],
    'depth of nested transactions': ['src/kv/mvcc/check.ts', 'DEPTH_MAX = 128'],
    'repeated reads in a transaction (ranges that overlap three others, except the largest)': [
      'src/kv/machine/repeated-reads.ts',
      'REPEATED_BYTES_MAX = 64 << 20',
    ],
    'fields per request, including packed numbers and nested transactions': [
      'src/protocol/protobuf/protobuf-reader.ts',
      'FIELDS_MAX = 100_000',
    ],
    'unauthenticated request size, if authentication is required': [
      'src/base/rpc.ts',
      'SMALL_MESSAGE_BYTES = 16 << 10',
    ],
    'pending writes, counting 2 KiB per operation': ['src/kv/node/kv-limits.ts', 'requestMemory: 64 << 20'],
    'calls and streams per connection': ['src/services/etcd/settings.ts', 'CONNECTION_CALLS_MAX = 5_000'],
    "time until a gRPC client's first call": ['src/base/grpc/grpc-server.ts', 'FIRST_CALL_MS = 60_000'],
    'concurrent `RangeStream` responses above 128 KiB': [
      'src/services/etcd/grpc/kv-service.ts',
      'LARGE_STREAMS_MAX = 64',
    ],
    'concurrent snapshot downloads': ['src/services/etcd/grpc/snapshot-service.ts', 'SNAPSHOTS_MAX = 4'],
    'participants per lock or election in the Lock and Election services': [
      'src/kv/server/lock-waiters.ts',
      'LIST_BYTES_MAX = 16 << 20',
    ],
    'granted roles and permissions, plus 256 bytes each': [
      'src/kv/access/access-command.ts',
      'GRANTS_BYTES_MAX = 16 << 20',
    ],
    'filters per watch': ['src/services/etcd/grpc/watch-service.ts', 'FILTERS_MAX = 100'],
    'watched keys per broker': ['src/kv/server/watches.ts', 'SPAN_BYTES_MAX = 32 << 20'],
    'buffered changes per watch': ['src/kv/server/watcher.ts', 'PENDING_BYTES_MAX = 4 << 20'],
    'buffered changes of all watches, each counted once': [
      'src/kv/node/kv-limits.ts',
      'watchMemory: 32 << 20',
    ],
    'open HTTP transactions': ['src/kv/node/kv-limits.ts', 'transactions: 1_000'],
    'writes and read keys of all open HTTP transactions': [
      'src/services/etcd/http/http-transactions.ts',
      'ALL_BYTES_MAX = 64 << 20',
    ],
    'remembered commit results of HTTP transactions': [
      'src/services/etcd/http/http-transactions.ts',
      'ANSWERS_MAX = 10_000',
    ],
    'size of a `/kv/v1/keys` listing': ['src/kv/server/items.ts', 'PAGE_BYTES = 4 << 20'],
    'body of a streaming HTTP request, such as `/v3/watch`': [
      'src/services/etcd/http/gateway.ts',
      'STREAM_BODY_BYTES_MAX = 128 << 10',
    ],
    'connections with HTTP/1.1 per service': ['src/base/http/http.ts', 'HTTP1_CONNECTIONS_MAX = 1_000'],
    'unread HTTP/1.1 responses per port': ['src/base/node/http/http1-server.ts', 'unreadBytesMax: 256 << 20'],
    'padding of an HTTP/1.1 request (leading empty lines, and chunk framing beyond 256 bytes per content byte)':
      ['src/base/node/http/padding-limit.ts', 'PADDING_BYTES_MAX = 112 << 10'],
    'memory for large key-value responses over HTTP/1.1': [
      'src/base/node/http/http1-server.ts',
      'partsBytes: 64 << 20',
    ],
    'memory for key-value request bodies over HTTP/1.1': [
      'src/base/node/http/http1-server.ts',
      'bodiesBytesMax: 64 << 20',
    ],
    'records in pending REST Proxy produce requests': [
      'src/services/bus/proxy/produce-memory.ts',
      'BYTES_MAX = 256 << 20',
    ],
    'connections for health checks, metrics and the console': [
      'src/server/health-port.ts',
      'connectionsMax: 100',
    ],
    'nesting depth of a schema or payload': ['src/services/registry/state/errors.ts', 'depthMax: 200'],
    'direct and indirect references per schema': [
      'src/services/registry/state/errors.ts',
      'referencesMax: 1_000',
    ],
    'schema registry contexts': ['src/services/registry/state/errors.ts', 'contextsMax: 1_000'],
    'remote reads for clients': ['src/tiering/leader/remote-log-reader.ts', 'LOADS_MAX = 1_000'],
    'remote read-ahead requests': ['src/tiering/format/remote-read-ahead.ts', 'REQUESTS_MAX = 16'],
    'pending remote searches by timestamp': [
      'src/tiering/leader/remote-log-reader.ts',
      'SEARCHES_MAX = 20_000',
    ],
    'group offsets in a cluster snapshot': ['src/tiering/take-snapshot.ts', 'OFFSETS_MAX = 500_000'],
    'schemas in a cluster snapshot': ['src/tiering/take-snapshot.ts', 'SCHEMAS_LENGTH_MAX = 32 << 20'],
    'object key length': ['src/services/objects/s3/request.ts', 'KEY_BYTES_MAX = 1_024'],
    'size of XML in a request': ['src/services/objects/s3/xml.ts', 'DEPTH_MAX = 16'],
    'rules for CORS per bucket': ['src/services/objects/s3/cors.ts', 'RULES_MAX = 100'],
    'bucket policy size': ['src/services/objects/s3/policy.ts', 'POLICY_BYTES_MAX = 20 << 10'],
    'form fields before the file': ['src/services/objects/s3/payload/form.ts', 'FIELDS_BYTES_MAX = 20 << 10'],
    'lifetime of a presigned URL (signature version 4)': [
      'src/services/objects/s3/auth/authenticate.ts',
      'EXPIRES_SECONDS_MAX = 7 * 86_400',
    ],
    'time for a majority to store a change': ['src/blob-log/command-runner.ts', 'TIMEOUT_MS = 10_000'],
    'notification rules per bucket': [
      'src/services/objects/s3/operations/notifications.ts',
      'RULES_MAX = 100',
    ],
    'undelivered notifications per bucket': ['src/services/objects/state/events.ts', 'WAITING_MAX = 100_000'],
    'name of a volume, snapshot or file system': ['src/services/exports/names.ts', 'NAME_LENGTH_MAX = 63'],
    'ranges in an address list': ['src/services/exports/rules.ts', 'RULES_MAX = 64'],
    'concurrent listings of buckets, directories and extents per broker': [
      'src/blob-log/node/blob-log-host.ts',
      'LISTINGS_MAX = 4',
    ],
    'concurrent reads of buckets, volumes and file systems per broker': [
      'src/blob-log/node/blob-log-host.ts',
      'READS_MAX = 64',
    ],
    'pending NBD or NFS requests per broker': [
      'src/services/exports/request-window.ts',
      'PORT_REQUESTS_MAX = 2_048',
    ],
    'concurrent [searches](console.md#records)': [
      'src/services/console/records/topic-scanner.ts',
      'READERS_MAX = 2',
    ],
    'offsets shown per group': ['src/broker/introspection/group-lists.ts', 'POSITIONS_MAX = 10_000'],
    'partitions per offset reset': ['src/services/console/admin/resets.ts', 'PARTITIONS_MAX = 2_000'],
    'injected faults per broker': ['src/broker/introspection/faults.ts', 'FAULTS_MAX = 20'],
    'remembered elections per broker': ['src/cluster/replica/election-history.ts', 'ELECTIONS_MAX = 1_000'],
    'remembered rebalances per broker': [
      'src/coordinator/groups/rebalances/history.ts',
      'BYTES_MAX = 32 << 20',
    ],
    'details per rebalance': ['src/coordinator/groups/rebalances/flows.ts', 'PARTITIONS_MAX = 5_000'],
    'response from another broker': [
      'src/broker/introspection/introspection.ts',
      'ANSWER_BYTES_MAX = 1 << 20',
    ],
    'displayed key and value': ['src/services/console/keys/texts.ts', 'KEY_BYTES_SHOWN = 1_024'],
    'key changes sent to a tab': ['src/services/console/keys/feed.ts', 'CHANGES_MAX = 25'],
    'listed watchers per broker': ['src/broker/introspection/watchers.ts', 'GROUPED_MAX = 5_000'],
  }
  const limits = [...fixed.matchAll(/^\| ([a-z][^|]*) \|/gm)].map(([, limit]) => limit!)
  expect(limits).toEqual(Object.keys(places))
  for (const [path, text] of Object.values(places)) expect(read(path)).toContain(text)
})
