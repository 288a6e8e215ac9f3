/**
 * Decides when the cluster orders a certificate, and for which names. Pure.
 *
 *     begin                       renewAt ─► overdue                  end
 *       ├────────────────────────────┼──────────┼──────────────────────┤
 *
 * Every span is a share of the certificate's lifetime, because lifetimes range from days to months.
 *
 * Invariants:
 * - An attempt counts before it begins, and sets the wait until the next one. So a crash costs the authority
 *   no more than a failure does.
 * - Certificates that follow each other quickly wait longer and longer, whatever makes them due.
 * - A name that the authority refuses delays the others, but does not block them.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Random } from '../../base/random.ts'
import type { RenewalWindow } from './client.ts'

/** The times in milliseconds between which a certificate is valid. */
export interface Validity {
  readonly begin: number
  readonly end: number
}

/** The certificate that the settings and the brokers call for. */
export interface DesiredCertificate {
  readonly names: readonly string[]
  /** The directory and the profile. A certificate with other ones is replaced. */
  readonly issuer: string
  /** A hash of all settings that may decide whether an order fails. */
  readonly settingsHash: string
}

export interface ScheduledCertificate extends Validity {
  readonly names: readonly string[]
  readonly issuer: string
  readonly renewAt: number
  readonly receivedAt: number
  /** Number of certificates in a row, up to this one, that have followed each other quickly. */
  readonly streak: number
}

export interface OrderAttempt {
  /** Number of attempts in a row that have not got all names. */
  readonly count: number
  readonly at: number
  readonly waitMs: number
  readonly settingsHash: string
}

export interface RenewalSchedule {
  readonly certificate?: ScheduledCertificate | undefined
  /** The last attempt. */
  readonly attempt?: OrderAttempt | undefined
  /** The names that the authority has refused, each with the reason. */
  readonly refused: Readonly<Record<string, string>>
  /** Number of attempts since the last certificate in which the authority has refused one of its names. */
  readonly misses?: number | undefined
}

const HOUR_MS = 3_600_000
const WEEK_MS = 168 * HOUR_MS
const SHORT_LIVED_MS = 240 * HOUR_MS
const RETRY_MS_MAX = 6 * HOUR_MS
/** Number of refusals that a name of the present certificate survives, even if other names wait. */
const PATIENT_ATTEMPTS = 4
/** If no order can be completed, new ones stay below Let's Encrypt's five equal certificates a week. */
const ORDER_MS_MAX = 48 * HOUR_MS

/** Returns when to renew: at a random moment in the authority's window, or else by the lifetime. */
export function renewalTimeOf({ begin, end }: Validity, ari?: { window: RenewalWindow; random: Random }) {
  const lifetime = end - begin
  if (!ari) return Math.floor(end - lifetime / (lifetime < SHORT_LIVED_MS ? 2 : 3))
  const { window, random } = ari
  const moment = window.start + ((window.end - window.start) * random.u32()) / 2 ** 32
  return Math.floor(Math.min(moment, end - lifetime / 6))
}

/** Returns the time until the next question for ARI. RFC 9773 leaves the limits to the client. */
export function ariWaitMs({ begin, end }: Validity, retryMs: number, retryAfterMs = RETRY_MS_MAX): number {
  return Math.max(retryMs, Math.min(retryAfterMs, 24 * HOUR_MS, (end - begin) / 10))
}

/** Returns whether a renewal is so late that somebody should look. For 90 days, that takes 3 days. */
export function isRenewalOverdue({ begin, end, renewAt }: ScheduledCertificate, now: number): boolean {
  const lifetime = end - begin
  // An order takes a while, however short the lifetime is.
  return now >= renewAt + Math.max(lifetime / 30, Math.min(lifetime / 6, HOUR_MS))
}

/** Returns whether a certificate must be renewed, even if it has all names. */
export function isRenewalDue(
  { certificate }: RenewalSchedule,
  wish: DesiredCertificate,
  now: number,
): boolean {
  return !certificate || now >= certificate.renewAt || certificate.issuer !== wish.issuer
}

/** Returns the names of the next order. Empty if the certificate needs none. */
export function namesToOrder(
  schedule: RenewalSchedule,
  wish: DesiredCertificate,
  now: number,
): readonly string[] {
  const { certificate, refused, misses = 0 } = schedule
  const isNew = (name: string) => !certificate?.names.includes(name)
  const isRefused = (name: string) => Object.hasOwn(refused, name)
  const due = isRenewalDue(schedule, wish, now)
  if (!due && !wish.names.some(isNew)) return []
  // The clients of a name would fail as soon as the certificate loses it. Its broker may only be restarting.
  const othersWait = wish.names.some(name => isNew(name) && !isRefused(name))
  const isPatient =
    certificate &&
    certificate.end - now > (certificate.end - certificate.begin) / 12 &&
    (misses < PATIENT_ATTEMPTS || !(othersWait || isRenewalOverdue(certificate, now)))
  const usable = wish.names.filter(name => !isRefused(name) || (isPatient && !isNew(name)))
  return usable.length > 0 && (due || usable.some(isNew)) ? usable : wish.names
}

/** Returns whether the next attempt may begin. After a change of the settings, it follows soon. */
export function mayAttempt(
  { attempt }: RenewalSchedule,
  wish: DesiredCertificate,
  now: number,
  retryMs: number,
): boolean {
  if (!attempt) return true
  const waitMs = attempt.settingsHash === wish.settingsHash ? attempt.waitMs : retryMs
  // A controller whose clock was years ahead must not stop its successors for that long.
  return Math.abs(now - attempt.at) >= waitMs
}

/** Returns whether an order is continued after a failure. It may never lead to a usable certificate. */
export function mayContinue({ certificate }: RenewalSchedule, createdAt: number, now: number): boolean {
  const lifetime = certificate ? certificate.end - certificate.begin : Infinity
  return Math.abs(now - createdAt) < Math.min(ORDER_MS_MAX, lifetime / 4)
}

/** Returns the attempt that begins now. */
export function nextAttempt(
  { attempt }: RenewalSchedule,
  wish: DesiredCertificate,
  now: number,
  retryMs: number,
): OrderAttempt {
  const { settingsHash } = wish
  const count = (attempt?.settingsHash === settingsHash ? attempt.count : 0) + 1
  const waitMs = backoffMs(count - 1, { minMs: retryMs, maxMs: RETRY_MS_MAX })
  return { count, at: now, waitMs, settingsHash }
}

/** Returns the attempt after its failure. The authority may have asked for a longer wait. */
export function afterFailure(attempt: OrderAttempt, now: number, retryAfterMs = 0): OrderAttempt {
  return { ...attempt, at: now, waitMs: Math.max(attempt.waitMs, Math.min(retryAfterMs, WEEK_MS)) }
}

/** Returns the schedule with a certificate that the last attempt has brought. */
export function afterIssue(
  { certificate: previous, attempt, refused }: RenewalSchedule,
  issued: Validity & Pick<DesiredCertificate, 'names' | 'issuer'>,
  now: number,
  retryMs: number,
): RenewalSchedule & { readonly certificate: ScheduledCertificate } {
  const quickMs = Math.min((issued.end - issued.begin) / 4, WEEK_MS)
  // The longest pause must not end the streak.
  const streak = previous && Math.abs(now - previous.receivedAt) < 1.5 * quickMs ? previous.streak + 1 : 1
  const leftOut = Object.entries(refused).filter(([name]) => !issued.names.includes(name))
  const { count, waitMs } = leftOut.length > 0 ? attempt! : { count: 0, waitMs: 0 }
  const pauseMs = backoffMs(streak - 1, { minMs: retryMs, maxMs: quickMs })
  return {
    certificate: { ...issued, renewAt: renewalTimeOf(issued), receivedAt: now, streak },
    attempt: { ...attempt!, count, at: now, waitMs: Math.max(waitMs, pauseMs) },
    refused: Object.fromEntries(leftOut),
    misses: 0,
  }
}
