/**
 * The places of the store's entries in its engine. The first byte of an engine key says what the entry is:
 *
 *     c KEY                              the latest version of a key
 *     h KEY 00 01  ^REVISION  ^CHANGE    an older version, or an empty value if the key was deleted
 *     e REVISION  CHANGE                 the key that this change has put (0) or deleted (1)
 *     l LEASE                            the time to live of a lease
 *     k LEASE KEY                        a key that ends with a lease
 *     s LEASE USER                       the last answer to a user whose session is this lease
 *     x ID                               a prepared transaction; see `shard-messages`
 *     d ID                               the decision of a transaction, in the root
 *     z LEASE                            a lease whose keys are still to be deleted, in the root
 *     m                                  the map of the regions, in the root
 *     a                                  how far the log is applied, and the revision of the store
 *
 * A revision may have several changes, which are numbered from 0. `^` means that all bits are inverted, so
 * that newer versions of a key come first. In `h`, a zero byte of the key is written as 00 FF, so that the
 * versions of a key are neighbours, and keys keep their order.
 */
import { escapeZeros, unescapeZeros } from '../../storage/engine/key-escapes.ts'
import { successorOf } from '../../storage/engine/key-order.ts'
import { prefixRange } from '../../storage/engine/prefix-range.ts'
import type { EngineOperation, EngineRange } from '../../storage/engine.ts'
import { readUint64, writeUint64 } from '../../storage/int64.ts'

const LATEST = 0x63
const HISTORY = 0x68
const EVENT = 0x65
const LEASE = 0x6c
const LEASED = 0x6b
const SESSION = 0x73
const PREPARED = 0x78
const DECISION = 0x64
const ENDING_LEASE = 0x7a
export const STATE_KEY = Buffer.from('a')
export const MAP_KEY = Buffer.from('m')

/** Removes all entries. */
export const EVERYTHING: EngineOperation = { type: 'deleteRange', from: Buffer.of(0), to: Buffer.of(0xff) }

/** Returns whether an entry may be looked up by its key. The others are only scanned. */
export function isLookedUp(engineKey: Buffer): boolean {
  const kind = engineKey[0]
  return kind !== EVENT && kind !== HISTORY && kind !== LEASED
}

export const isLatestKey = (engineKey: Buffer): boolean => engineKey[0] === LATEST
export const isHistoryKey = (engineKey: Buffer): boolean => engineKey[0] === HISTORY

const CHANGE_BYTES = 12
const KEY_END = Buffer.of(0, 1)

/** The keys from `from` on that come before `to`. Without `to`, the span has no end. */
export interface KvSpan {
  readonly from: Buffer
  readonly to?: Buffer
}

/** Returns the span that etcd means with `key` and `rangeEnd`. Without an end, it has only the key. */
export function spanOf(key: Buffer, rangeEnd?: Buffer): KvSpan {
  if (!rangeEnd?.length) return { from: key, to: successorOf(key) }
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? { from: key } : { from: key, to: rangeEnd }
}

export function isInSpan(key: Buffer, { from, to }: KvSpan): boolean {
  return key.compare(from) >= 0 && (!to || key.compare(to) < 0)
}

/** Returns the part of a span that a scan reaches after a key. */
export function restOf(span: KvSpan, key: Buffer, isReverse: boolean): KvSpan {
  return isReverse ? { from: span.from, to: key } : { ...span, from: successorOf(key) }
}

/** Returns a key as a latin1 string, for maps and comparisons. Such strings have the order of their keys. */
export function keyNameOf(key: Buffer): string {
  return key.toString('latin1')
}

export function latestKey(key: Buffer): Buffer {
  return prefixed(LATEST, key)
}

export function latestRange(span: KvSpan): Required<EngineRange> {
  return rangeOf(LATEST, span, key => key)
}

/** Returns the key in an engine key that `latestKey` has made. */
export function keyOfLatest(engineKey: Buffer): Buffer {
  return engineKey.subarray(1)
}

/** The place of one change: the revision, and its number among the changes of that revision. */
export interface ChangeRevision {
  readonly modRevision: number
  readonly change: number
}

const CHANGE_MAX = 2 ** 32 - 1

/** Returns the last place that a change can have in a revision. */
export function endOfRevision(modRevision: number): ChangeRevision {
  return { modRevision, change: CHANGE_MAX }
}

/** Returns the place just before a change. There may be nothing. */
export function justBefore({ modRevision, change }: ChangeRevision): ChangeRevision {
  return change > 0 ? { modRevision, change: change - 1 } : endOfRevision(modRevision - 1)
}

/** Hot path: a deletion needs two of these keys for each deleted key. */
export function historyKey(key: Buffer, place: ChangeRevision): Buffer {
  const escaped = escapeZeros(key)
  const placeAt = 1 + escaped.length + KEY_END.length
  const engineKey = Buffer.allocUnsafe(placeAt + CHANGE_BYTES)
  engineKey[0] = HISTORY
  engineKey.set(escaped, 1)
  engineKey.set(KEY_END, 1 + escaped.length)
  writeChange(engineKey, placeAt, place)
  for (let at = placeAt; at < engineKey.length; at++) engineKey[at] = ~engineKey[at]!
  return engineKey
}

/** Returns the range of the older versions of all keys in a span. */
export function historyRange(span: KvSpan): Required<EngineRange> {
  return rangeOf(HISTORY, span, escapeZeros)
}

/** Returns the range of the versions of a key from a revision down. */
export function historyOf(key: Buffer, newest: ChangeRevision): Required<EngineRange> {
  const { to } = prefixRange(Buffer.concat([prefixed(HISTORY, escapeZeros(key)), KEY_END]))
  return { from: historyKey(key, newest), to }
}

/** Returns the key and the change in an engine key that `historyKey` has made. */
export function parseHistoryKey(engineKey: Buffer): { key: Buffer } & ChangeRevision {
  return { key: keyOfHistory(engineKey), ...revisionOfHistory(engineKey) }
}

export function keyOfHistory(engineKey: Buffer): Buffer {
  return unescapeZeros(engineKey.subarray(1, engineKey.length - CHANGE_BYTES - KEY_END.length))
}

export function revisionOfHistory(engineKey: Buffer): ChangeRevision {
  const word = (fromEnd: number) => ~engineKey.readInt32BE(engineKey.length - fromEnd) >>> 0
  return { modRevision: word(12) * 2 ** 32 + word(8), change: word(4) }
}

/** Returns whether two engine keys that `historyKey` has made belong to the same key. */
export function isSameHistory(one: Buffer, other: Buffer): boolean {
  if (one.length !== other.length) return false
  // Neighbours have long common prefixes, so they differ at the end.
  for (let at = one.length - CHANGE_BYTES - 1; at > 0; at--) if (one[at] !== other[at]) return false
  return true
}

export function eventKey(place: ChangeRevision): Buffer {
  const engineKey = Buffer.allocUnsafe(1 + CHANGE_BYTES)
  engineKey[0] = EVENT
  writeChange(engineKey, 1, place)
  return engineKey
}

/** Returns the range of all changes from a revision on that come before another one. */
export function eventRange(fromRevision: number, toRevision: number): Required<EngineRange> {
  const at = (modRevision: number) => eventKey({ modRevision, change: 0 })
  return { from: at(fromRevision), to: at(toRevision) }
}

/** Returns the range of all changes that have followed one. */
export function eventsAfter(place: ChangeRevision): Required<EngineRange> {
  return { from: successorOf(eventKey(place)), to: Buffer.of(EVENT + 1) }
}

export function revisionOfEvent(engineKey: Buffer): ChangeRevision {
  return { modRevision: readUint64(engineKey, 1), change: engineKey.readUInt32BE(9) }
}

export function leaseKey(lease: bigint): Buffer {
  return prefixed(LEASE, leaseBytes(lease))
}

/** Returns the place of the last answer to a user. The name is empty if the client did not have to log in. */
export function sessionKey(lease: bigint, user: string): Buffer {
  return prefixed(SESSION, Buffer.concat([leaseBytes(lease), Buffer.from(user)]))
}

/** Returns undefined unless `sessionKey` has made the engine key. */
export function userOfSessionKey(engineKey: Buffer): string | undefined {
  return engineKey[0] === SESSION ? engineKey.toString('utf8', 9) : undefined
}

/** Returns the range of the last answers to all users whose session is a lease. */
export function sessionRange(lease: bigint): Required<EngineRange> {
  return prefixRange(sessionKey(lease, ''))
}

export const ALL_LEASES: Required<EngineRange> = { from: Buffer.of(LEASE), to: Buffer.of(LEASE + 1) }

/** The keys of all leases. */
export const ALL_LEASED: Required<EngineRange> = { from: Buffer.of(LEASED), to: Buffer.of(LEASED + 1) }

export function leaseOfKey(engineKey: Buffer): bigint {
  return engineKey.readBigInt64BE(1)
}

export function leasedKey(lease: bigint, key: Buffer): Buffer {
  return Buffer.concat([prefixed(LEASED, leaseBytes(lease)), key])
}

/** Returns the range of the keys of a lease, in their order. Without a span, it has all of them. */
export function leasedRange(lease: bigint, span?: KvSpan): Required<EngineRange> {
  const all = prefixRange(leasedKey(lease, Buffer.alloc(0)))
  return span ? { from: leasedKey(lease, span.from), to: span.to ? leasedKey(lease, span.to) : all.to } : all
}

export const endingLeaseKey = (lease: bigint): Buffer => prefixed(ENDING_LEASE, leaseBytes(lease))
export const preparedKey = (id: number): Buffer => prefixed(PREPARED, leaseBytes(BigInt(id)))
export const decisionKey = (id: number): Buffer => prefixed(DECISION, leaseBytes(BigInt(id)))

export const ALL_ENDING_LEASES: Required<EngineRange> = prefixRange(Buffer.of(ENDING_LEASE))
export const ALL_DECISIONS: Required<EngineRange> = prefixRange(Buffer.of(DECISION))

export function keyOfLeased(engineKey: Buffer): Buffer {
  return engineKey.subarray(9)
}

function prefixed(kind: number, rest: Buffer): Buffer {
  const key = Buffer.allocUnsafe(1 + rest.length)
  key[0] = kind
  rest.copy(key, 1)
  return key
}

function rangeOf(kind: number, { from, to }: KvSpan, encode: (key: Buffer) => Buffer): Required<EngineRange> {
  return { from: prefixed(kind, encode(from)), to: to ? prefixed(kind, encode(to)) : Buffer.of(kind + 1) }
}

function writeChange(engineKey: Buffer, at: number, { modRevision, change }: ChangeRevision): void {
  writeUint64(engineKey, modRevision, at)
  engineKey.writeUInt32BE(change, at + 8)
}

function leaseBytes(lease: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64BE(lease)
  return bytes
}
