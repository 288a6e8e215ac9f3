/**
 * Decides from a seed what goes wrong in a run of a cluster, and when.
 *
 * The plan is a plain list, so a failed run can be repeated with fewer faults. Each run uses only some kinds
 * of faults. Otherwise the frequent ones would hide what the others cause.
 *
 * At most one disk is lost in a run, and only if all partitions are on three nodes the whole time. What was
 * acknowledged is on the disks of two nodes, so a node that has it always remains. The other faults do not
 * change this, because synced data survives them. So nothing that was acknowledged may be missing in the end.
 * In other runs, an operator lets one folder forget something instead (`mistakes`).
 * Some of the rest have a rollout, in which each node loses its disk when the one before it is ready.
 *
 * A cluster of more than three brokers also changes its members (`member-changes`). A broker that dies for
 * good counts as the one lost disk.
 */
import type { Random } from '../../src/base/random.ts'
import { MISTAKES } from './mistakes.ts'

/** The nodes that found the cluster. All others join by a seed. */
export const FOUNDERS = [1, 2, 3] as const

const KINDS = [
  'kill',
  'clean restart',
  'power cut',
  'power cut of two',
  'power cut of all',
  'pause',
  'cut',
  'one-way cut',
  'isolation',
  'slow network',
  'slow disk',
  'hanging disk',
  'full disk',
] as const

/** A node loses all log directories, or only the one with the metadata of the cluster. */
type LostDisk = 'lost disk' | 'lost directory'

/** The first kind damages a log that can always be patched. With the second, a replica may be replaced. */
type FlippedBit = 'flipped bit' | 'flipped bit in any log'

/** After each of these, the node is no longer a member, at least for a while. */
export const DEPARTURES = ['removal', 'removal and return', 'death'] as const
const MEMBER_CHANGES = [...DEPARTURES, 'join', 'exchange of voters'] as const
export type MemberChange = (typeof MEMBER_CHANGES)[number]

export function isMemberChange(kind: Fault['kind']): kind is MemberChange {
  return MEMBER_CHANGES.some(one => one === kind)
}

/** Only the runs with tiered topics have these; see `tiers/store-faults`. */
export const STORE_FAULTS = [
  'store down',
  'store down for days',
  'refused credentials',
  'slow store',
  'lost responses',
  'late requests',
  'power cut in a round',
  'pause in a round',
  'leader changes',
] as const
export type StoreFaultKind = (typeof STORE_FAULTS)[number]

/** The same holds for these; see `tiers/misconfigurations`. */
export const MISCONFIGURATIONS = ['other settings', 'clock jump', 'start with a wrong clock'] as const
export type Misconfiguration = (typeof MISCONFIGURATIONS)[number]

export interface Fault {
  readonly kind:
    | (typeof KINDS)[number]
    | LostDisk
    | (typeof MISTAKES)[number]
    | 'rollout'
    | 'delayed frames'
    | 'foreign folder'
    | FlippedBit
    | 'slow link'
    | MemberChange
    | StoreFaultKind
    | Misconfiguration
    | 'long absence'
    | 'new address'
    | 'split'
    | 'ambush'
    | 'compaction of the metadata'
  /** Milliseconds from the beginning of the faults. */
  readonly at: number
  /** After this time, the broker starts again, or what was broken works again. */
  readonly forMs: number
  readonly node: number
  /** Another node, for faults that concern two. */
  readonly other: number
}

/** Time in which faults begin. */
export const FAULTS_MS = 6_000
const FAULTS_MAX = 16
/** Time in which a node with a foreign folder would join, if the others let it. */
const FOREIGN_MS_MIN = 1_000
const FLIPS_MAX = 8
/** The faults that take a copy of something. */
const LOSSES: readonly Fault['kind'][] = [
  'lost disk',
  'lost directory',
  'rollout',
  'flipped bit',
  'flipped bit in any log',
  ...MISTAKES,
]
/** Time after which the controller has surely begun to replace a broker. */
const ABSENCE_MS_MIN = 2_500
/** Time for which an ambush waits for a change of the voters. */
const AMBUSH_MS = 4_000

/** `mayLoseDisk` tells whether each partition is on three nodes during the whole run. */
export function planFaults(random: Random, mayLoseDisk: boolean, brokers: number): Fault[] {
  const faults = planBreakdowns(random, mayLoseDisk)
  const all = brokers > FOUNDERS.length ? enlarge(random.fork('members'), faults, brokers) : faults
  return all.sort((a, b) => a.at - b.at)
}

/** Plans the faults of the founders. */
function planBreakdowns(random: Random, mayLoseDisk: boolean): Fault[] {
  const kinds = KINDS.filter(() => random.below(2) === 0)
  if (kinds.length === 0) kinds.push('kill')
  const count = 2 + random.below(FAULTS_MAX - 1)
  const faults = Array.from({ length: count }, () =>
    planFault(random, () => kinds[random.below(kinds.length)]!),
  )
  const forDisk = random.fork('lost disk')
  const lost = (['lost disk', 'lost directory', undefined, undefined] as const)[forDisk.below(4)]
  const forMistake = random.fork('mistake')
  // A truncated file has many forms, so it is drawn twice as often as the other mistakes.
  const mistakes = [...MISTAKES, 'truncated file'] as const
  const mistake = forMistake.below(2) === 0 ? mistakes[forMistake.below(mistakes.length)] : undefined
  if (mayLoseDisk && mistake) faults.push(planFault(forMistake, () => mistake))
  else if (mayLoseDisk && lost) faults.push(planFault(forDisk, () => lost))
  const forRollout = random.fork('rollout')
  const keepsAllCopies = faults.every(({ kind }) => KINDS.some(one => one === kind))
  if (mayLoseDisk && keepsAllCopies && forRollout.below(2) === 0)
    faults.push(planFault(forRollout, () => 'rollout'))
  faults.push(...planDelayedFrames(random.fork('delayed frames'), faults))
  // Two nodes with foreign folders would be a cluster of their own.
  const forForeign = random.fork('foreign folder')
  if (forForeign.below(5) === 0) {
    const fault = planFault(forForeign, () => 'foreign folder')
    faults.push({ ...fault, forMs: Math.max(fault.forMs, FOREIGN_MS_MIN) })
  }
  if (mayLoseDisk) faults.push(...planFlippedBits(random.fork('flipped bits'), faults))
  const forLink = random.fork('slow link')
  if (forLink.below(4) === 0) faults.push(planFault(forLink, () => 'slow link'))
  return faults
}

/** Spreads the faults of the founders over more brokers, and adds those that only a larger cluster has. */
function enlarge(random: Random, faults: readonly Fault[], brokers: number): Fault[] {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1)
  // The lowest ids vote at first, so they get more than their share.
  const anyOf = (some: readonly number[]) =>
    some[random.below(random.below(2) === 0 ? Math.min(5, some.length) : some.length)]!
  const on = (fault: Fault, node = anyOf(ids)) => ({
    ...fault,
    node,
    other: anyOf(ids.filter(id => id !== node)),
  })
  const plan = (kind: Fault['kind'], node?: number) =>
    on(
      planFault(random, () => kind),
      node,
    )
  const some = (most: number, make: () => Fault) => Array.from({ length: random.below(most + 1) }, make)
  const joiners = ids.slice(FOUNDERS.length)
  const joins = joiners.slice(random.below(joiners.length)).map(id => plan('join', id))
  const keepsCopies = faults.every(({ kind }) => !LOSSES.includes(kind))
  const departures: Fault[] = []
  let staying = ids
  for (let count = random.below(Math.min(2, joiners.length) + 1); count > 0; count--) {
    const mayDie = keepsCopies && departures.every(({ kind }) => kind !== 'death')
    const fault = plan(DEPARTURES[random.below(mayDie ? 3 : 2)]!, anyOf(staying))
    departures.push(fault)
    staying = staying.filter(id => id !== fault.node)
  }
  const place = (fault: Fault) => {
    if (fault.kind === 'foreign folder') return fault
    return on(fault, anyOf(MISTAKES.some(kind => kind === fault.kind) ? staying : ids))
  }
  const losesNothing = keepsCopies && departures.every(({ kind }) => kind !== 'death')
  const changes = [
    ...departures,
    ...some(losesNothing ? 2 : 0, () => plan('exchange of voters')),
    ...some(2, () => ({ ...plan('long absence'), forMs: ABSENCE_MS_MIN + random.below(ABSENCE_MS_MIN) })),
  ]
  const ambushes = [...changes, joins.at(-1)!].flatMap(({ at }) =>
    some(2, () => ({ ...plan('ambush'), at, forMs: AMBUSH_MS })),
  )
  return [
    ...faults.map(place),
    ...joins,
    ...changes,
    ...ambushes,
    ...some(1, () => plan('new address', anyOf(joiners))),
    ...some(2, () => plan('split')),
    ...some(3, () => plan('compaction of the metadata')),
  ]
}

/** While a replica is replaced, the partition needs both others. So no other fault may then take a copy. */
function planFlippedBits(random: Random, others: readonly Fault[]): Fault[] {
  if (random.below(3) > 0) return []
  const keepsCopies = others.every(({ kind }) => kind === 'delayed frames' || KINDS.some(one => one === kind))
  const kind = keepsCopies ? 'flipped bit in any log' : 'flipped bit'
  return Array.from({ length: 1 + random.below(FLIPS_MAX) }, () => planFault(random, () => kind))
}

/**
 * In some runs, one direction of a link stalls for twice `forMs`, which is longer than the timeouts. Most
 * other faults close the connection, and its frames never arrive. So half of the stalls begin after them.
 */
function planDelayedFrames(random: Random, others: readonly Fault[]): Fault[] {
  if (random.below(6) > 0) return []
  const fault = planFault(random, () => 'delayed frames')
  const quietAt = Math.max(...others.map(({ at, forMs }) => at + forMs)) + 500
  return [{ ...fault, at: random.below(2) === 0 ? quietAt : fault.at >> 2, forMs: 3_300 + random.below(700) }]
}

export function planFault(random: Random, chooseKind: () => Fault['kind']): Fault {
  const node = 1 + random.below(FOUNDERS.length)
  return {
    kind: chooseKind(),
    at: random.below(FAULTS_MS),
    forMs: durationOf(random),
    node,
    other: 1 + ((node + random.below(2)) % FOUNDERS.length),
  }
}

/** Most faults are short, so that the next one meets a cluster that has just recovered, or not quite. */
function durationOf(random: Random): number {
  const most = [50, 300, 1_200, 4_000][random.below(4)]!
  return 1 + random.below(most)
}

export function describeFault({ kind, at, forMs, node, other }: Fault): string {
  const isPair = ['cut', 'one-way cut', 'power cut of two', 'delayed frames', 'exchange of voters'].includes(
    kind,
  )
  return `${at} ms: ${kind}, node ${node}${isPair ? ` and ${other}` : ''}, for ${forMs} ms`
}
