/** Tells an operator what has become of a setting that an earlier build had. */
import { RENAMED_STORED_SETTINGS } from '../cluster/metadata/renamed-settings.ts'

/** The present names, by the former ones. */
export const RENAMED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ...RENAMED_STORED_SETTINGS,
  ['loggerhead.acme.authority', 'loggerhead.acme.ca.file'],
  ['loggerhead.acme.directory', 'loggerhead.acme.directory.url'],
  ['loggerhead.decompressed.batch.bytes', 'loggerhead.decompressed.batch.max.bytes'],
  ['loggerhead.decompressed.batch.ratio', 'loggerhead.decompressed.batch.max.ratio'],
  ['loggerhead.http.names', 'loggerhead.http.allowed.hosts'],
  ['loggerhead.http.tls', 'loggerhead.http.tls.enable'],
  ['loggerhead.kv.txn.operations.max', 'loggerhead.kv.transaction.operations.max'],
  ['loggerhead.logins.per.ip', 'loggerhead.logins.per.ip.max'],
  ['loggerhead.oauthbearer.unsigned', 'loggerhead.oauthbearer.unsigned.enable'],
  ['loggerhead.request.memory.bytes', 'loggerhead.requests.memory.bytes'],
  ['loggerhead.response.memory.bytes', 'loggerhead.responses.memory.bytes'],
  ['loggerhead.unsynced.acks', 'loggerhead.unsynced.acks.enable'],
])

const NOW_FIXED = [
  'loggerhead.connection.requests.max',
  'loggerhead.connection.response.bytes',
  'loggerhead.kv.connection.streams.max',
  'loggerhead.kv.requests.memory.bytes',
  'loggerhead.kv.transactions.max',
  'loggerhead.kv.watch.memory.bytes',
  'loggerhead.login.ms',
  'loggerhead.request.block.ms',
  'loggerhead.request.heap.ratio',
  'loggerhead.request.receive.ms',
  'loggerhead.response.stalled.ms',
  'loggerhead.schemas.contexts.max',
  'loggerhead.schemas.depth.max',
  'loggerhead.schemas.references.max',
]

/** What applies in the place of each removed setting. */
export const REMOVED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ...NOW_FIXED.map(name => [name, 'the limit is fixed, so delete the setting'] as const),
  ['loggerhead.connection.request.bytes', 'the limit is twice socket.request.max.bytes'],
  ['loggerhead.console.mode', 'set loggerhead.console.enable=false, or loggerhead.console.read.only=true'],
  ['loggerhead.group.straggler.delay.ms', 'use group.initial.rebalance.delay.ms'],
  ['loggerhead.kv.stream.watchers.max', 'a stream gets half of loggerhead.kv.watchers.max'],
  ['loggerhead.kv.transaction.idle.ms', 'an idle transaction expires after 30 seconds'],
  ['loggerhead.request.partitions.max', 'the limit is derived from loggerhead.partitions.max'],
  ['loggerhead.telemetry.decompressed.bytes', 'the limit is four times telemetry.max.bytes'],
])
