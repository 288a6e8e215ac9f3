/**
 * Attacks with wrong counts, lengths and numbers in requests. The attacks try every such field, in every API
 * and version that the broker serves.
 */
import { forEachConcurrently } from '../../../src/base/semaphore.ts'
import { EmptyValues, PlausibleValues, WholeValues } from '../../support/fixtures/plausible-values.ts'
import {
  type Form,
  formOf,
  framed,
  number,
  type Site,
  varint,
  withSite,
} from '../../support/fixtures/wire-form.ts'
import type { Attack } from '../attack.ts'
import { servedVersions, type Target } from '../target.ts'

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex')
const LANES = 16

interface Lie {
  readonly name: string
  readonly bytes: Buffer
}

function countsThatLie({ kind, isCompact, isNullable }: Site): Lie[] {
  if (kind !== 'count' && kind !== 'length') return []
  const size = kind === 'length' ? 2 : 4
  const lies = isCompact
    ? [{ name: '2^32-2', bytes: hex('ffffffff0f') }]
    : [{ name: 'the most', bytes: size === 4 ? hex('7fffffff') : hex('7fff') }]
  if (!isCompact) lies.push({ name: '-2', bytes: size === 4 ? hex('fffffffe') : hex('fffe') })
  if (!isNullable) lies.push({ name: 'null', bytes: isCompact ? hex('00') : number(size, -1) })
  return lies
}

function endlessVarints({ kind, isCompact }: Site): Lie[] {
  if (!isCompact && kind !== 'tags') return []
  return [
    { name: 'a varint of six bytes', bytes: hex('ffffffffff01') },
    { name: 'a varint of ten bytes', bytes: hex('80808080808080808001') },
    { name: 'a varint of 33 bits', bytes: hex('ffffffff1f') },
  ]
}

function tagsThatLie({ kind }: Site): Lie[] {
  if (kind !== 'tags') return []
  const unknown = (count: number) =>
    Buffer.concat([
      varint(count),
      ...Array.from({ length: count }, (_, i) => hex(`${(100 + i).toString(16)}00`)),
    ])
  return [
    { name: '20 million tagged fields', bytes: varint(20_000_000) },
    // The broker ignores up to 64 unknown tagged fields, but must refuse a request with 65.
    { name: '65 unknown tagged fields', bytes: unknown(65) },
    { name: 'a tagged field of 2^31 bytes', bytes: hex('01648080808008') },
  ]
}

/**
 * Returns integers outside the range in which doubles are exact. For `highWatermark` and the offsets of
 * tasks, 2^63−1 is left out, because it is a valid value. It means that there is no limit, or none is known.
 */
function numbersThatDoNotFit({ kind, path }: Site): Lie[] {
  if (kind !== 'int64') return []
  const lies = [
    { name: '2^53', bytes: hex('0020000000000000') },
    { name: '-2^53', bytes: hex('ffe0000000000000') },
    { name: 'the year 292278994', bytes: hex('7fffffffffffff00') },
    { name: '-2^63', bytes: hex('8000000000000000') },
  ]
  return /(highWatermark|task(End)?Offsets\.offset)$/.test(path)
    ? lies
    : [...lies, { name: '2^63-1', bytes: hex('7fffffffffffffff') }]
}

/**
 * Sends each wrong request on its own connection. The broker must close the connection, because it cannot
 * decode the request.
 */
async function lieEverywhere(target: Target, liesAt: (site: Site) => Lie[]): Promise<string[]> {
  const values = new WholeValues(target.random)
  const lies: { what: string; bytes: Buffer }[] = []
  for (const { api, version } of servedVersions()) {
    const form = formOf(api, version, values)
    for (const site of form.sites) {
      for (const { name, bytes } of liesAt(site)) {
        const what = `${api.name} ${version} ${site.path} (${site.kind}): ${name}`
        lies.push({ what, bytes: framed(withSite(form, site, bytes)) })
      }
    }
  }
  const problems: string[] = []
  await forEachConcurrently(LANES, lies, async ({ what, bytes }) => {
    const answer = await target.answerTo(bytes).catch((error: Error) => error.message)
    if (answer !== 'closed') problems.push(`${what}: ${answer.toString('hex').slice(0, 60)}`)
  })
  return lies.length > 100 ? problems : [...problems, `only ${lies.length} wrong requests`]
}

/** Returns whether the request is a version of Produce that the broker advertises but refuses. */
const isRefused = ({ api, version }: Form) => api.key === 0 && version < 3

/**
 * Sends requests in which all arrays are empty. Other brokers have failed where their code expected at least
 * one element (CVE-2026-83525).
 */
async function emptyArrays(target: Target): Promise<string[]> {
  const problems: string[] = []
  for (const { api, version } of servedVersions()) {
    const form = formOf(api, version, new EmptyValues(target.random))
    if (isRefused(form)) continue
    const answer = await target.answerTo(framed(form.bytes)).catch((error: Error) => error.message)
    if (!Buffer.isBuffer(answer)) problems.push(`${api.name} ${version}: ${answer}`)
  }
  return problems
}

/**
 * Sends a request header with 20 million tagged fields of two bytes each. A broker that created an object for
 * each field would run out of memory (CVE-2026-111115).
 */
async function tagsInTheHeader(target: Target): Promise<string[]> {
  const head = Buffer.concat([number(2, 3), number(2, 12), number(4, 1), number(2, -1)])
  const tags = Buffer.alloc(40_000_000)
  for (let at = 0; at < tags.length; at += 2) tags[at] = 7
  const bytes = framed(Buffer.concat([head, varint(20_000_000), tags]))
  const problems: string[] = []
  for (let i = 0; i < 3; i++) {
    const answer = await target.answerTo(bytes)
    if (answer !== 'closed') problems.push('20 million tagged fields get a response')
  }
  return problems
}

/**
 * The lengths of arrays to try. The broker accepts at most 30,000 elements in all arrays of a request
 * together. The first length exceeds this limit. The other lengths stay just below the limit: the second for
 * elements without further arrays, the third for elements with one array, and the last for elements with two
 * arrays.
 */
const ELEMENTS = [30_001, 29_900, 14_900, 9_900]

/**
 * Fills every array of every API with as many elements as the broker accepts, one array in each request
 * (CVE-2022-34917 and similar). Any response is allowed, but the request must not cost much time or memory.
 */
export async function amplify(target: Target, lengths = ELEMENTS): Promise<string[]> {
  const problems: string[] = []
  const latest = new Map([...servedVersions()].map(one => [one.api.key, one]))
  for (const { api, version } of latest.values()) {
    const one = formOf(api, version, new OneOfEach(target.random, 1))
    for (const site of one.sites) {
      if (site.kind !== 'count' || site.depth > 2) continue
      const two = formOf(api, version, new OneOfEach(target.random, 2, site.path))
      const element = one.bytes.subarray(
        site.at + site.size,
        site.at + site.size + two.bytes.length - one.bytes.length,
      )
      const before = one.bytes.subarray(0, site.at)
      const rest = one.bytes.subarray(site.at + site.size)
      for (const count of lengths) {
        const length = site.isCompact ? varint(count + 1) : number(4, count)
        const bytes = Buffer.concat([before, length, ...Array(count - 1).fill(element), rest])
        const what = `${api.name} ${version} ${site.path} × ${count}`
        const began = performance.now()
        const answer = await target.answerTo(framed(bytes)).catch((error: Error) => error.message)
        const ms = performance.now() - began
        if (process.env.ATTACK_SHOW) console.log(`        ${what}: ${answer.length} ${Math.round(ms)} ms`)
        if (typeof answer === 'string' && answer !== 'closed') problems.push(`${what}: ${answer}`)
      }
    }
  }
  return problems
}

/**
 * Creates the same values for every request. So two requests differ only in the number of elements of the
 * array at `path`.
 */
class OneOfEach extends PlausibleValues {
  readonly #count: number
  readonly #path: string

  constructor(random: Target['random'], count: number, path = '') {
    super(random)
    this.#count = count
    this.#path = path
  }

  override count(path?: string): number {
    return path === this.#path ? this.#count : 1
  }

  override isNull(): boolean {
    return false
  }

  override isTagged(): boolean {
    return false
  }

  override value(kind: Parameters<PlausibleValues['value']>[0], name: string): unknown {
    if (kind === 'string') return name === 'key' ? 'producer_byte_rate' : 'prey-0'
    if (kind === 'uuid') return 'AAAAAAAAAAAAAAAAAAAAAA'
    if (kind === 'bytes' || kind === 'records') return Buffer.alloc(0)
    if (name === 'acks' || name === 'sessionEpoch') return -1
    if (name === 'configOperation' || name === 'isolationLevel') return 0
    return kind === 'bool' ? name === 'validateOnly' : 0
  }
}

export const decoding: readonly Attack[] = [
  { name: 'wrong counts and lengths', play: target => lieEverywhere(target, countsThatLie) },
  { name: 'endless varints', play: target => lieEverywhere(target, endlessVarints) },
  { name: 'wrong tagged fields', play: target => lieEverywhere(target, tagsThatLie) },
  { name: 'numbers beyond 2^53', play: target => lieEverywhere(target, numbersThatDoNotFit) },
  { name: '20 million tagged fields in a header', play: tagsInTheHeader },
  { name: 'empty arrays in every request of every version', play: emptyArrays },
  { name: 'as many elements as a message may have, in every array', play: target => amplify(target) },
]
