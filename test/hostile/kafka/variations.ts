/** Derives the hostile forms of a request from its schema. A new API or field needs no edit here. */

import type { KafkaHandler } from '../../../src/broker/dispatch/handler.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import type { AnyField } from '../../../src/protocol/schema.ts'
import { SeededRandom } from '../../support/fakes/seeded-random.ts'
import { WholeValues } from '../../support/fixtures/plausible-values.ts'
import { formOf, framed, number, varint, withSite } from '../../support/fixtures/wire-form.ts'
import { degenerateStrings } from '../suite.ts'
import { fieldsOf, plausibleRequest, type Variation } from './plausible-request.ts'

/** One kind of hostile request, in several sizes. Each size is just within another of the broker's limits. */
export interface HostileFrames {
  readonly name: string
  build(): Buffer[]
}

const LENGTHS = [990, 9_900, 29_900]
const STRING_BYTES_MAX = 32_767
const LARGEST: Readonly<Record<string, number>> = {
  int16: 2 ** 15 - 1,
  int32: 2 ** 31 - 1,
  int64: 2 ** 53 - 1,
}
/** Valid patterns that take the most steps, beside the strings that are slow to parse. */
const STRINGS = [...Object.values(degenerateStrings(STRING_BYTES_MAX)), '(.*a){150}b', 'a'.repeat(249)]

/** These strings differ only at the end. V8 hashes a string above 16,383 characters by its length alone. */
const longString = (index: number, bytes = STRING_BYTES_MAX) => String(index).padStart(bytes, 'a')
const parentOf = (path: string) => path.replace(/\.?\w+$/, '')

/**
 * Yields the forms for the newest version, and for each older one that has a string or an array of its own.
 */
export function* hostileFramesOf(
  { api, versions, refusedBelow }: KafkaHandler,
  topicIds: readonly string[],
): Generator<HostileFrames> {
  const seen = new Set<string>()
  for (let version = versions[1]; version >= refusedBelow; version--) {
    const fields = [...fieldsOf(api.request.fields, version)]
    const pathsOf = (...kinds: string[]) =>
      fields.filter(([, { kind }]) => kinds.includes(kind)).map(([path]) => path)
    const fresh = pathsOf('string', 'array', 'bytes').filter(path => !seen.has(path))
    for (const path of fresh) seen.add(path)
    const frameOf = (variation: Variation, clientId = 'hostile') =>
      Buffer.concat(
        encodeRequest(
          api,
          version,
          { correlationId: 1, clientId },
          plausibleRequest(api, version, topicIds, variation),
        ),
      )
    const form = (name: string, variations: Variation[]) => ({
      name: `${api.name} v${version} ${name}`,
      build: () => variations.map(variation => frameOf(variation)),
    })
    const setting = (path: string, value: unknown, lengths = {}): Variation => ({
      lengths: { [path]: 1, ...lengths },
      replace: (other, { kind }) => (other === path && kind !== 'array' ? value : undefined),
    })
    /** Asks for everything instead of named entries, waits for ever, and repeats work that stores nothing. */
    const greedy = (varied: string) => (path: string, field: AnyField) => {
      if (/^(maxWaitMs|minBytes|maxBytes)$/.test(path)) return LARGEST.int32
      if (path === 'validateOnly') return true
      if (/\.(numPartitions|count)$/.test(path)) return 3_000
      const isOther = field.element && !`${varied}.`.startsWith(`${path}.`)
      return isOther && version >= field.nullableFrom ? null : undefined
    }

    for (const path of pathsOf('array')) {
      const own = pathsOf('string').filter(other => other === path || parentOf(other) === path)
      const outer = pathsOf('string').filter(
        other => !own.includes(other) && path.startsWith(parentOf(other)),
      )
      if (![path, ...own, ...outer].some(other => fresh.includes(other))) continue
      const sized = (variation: Variation) =>
        LENGTHS.map(length => ({ ...variation, lengths: { [path]: length } }))
      const replace = greedy(path)
      const hasGreedy = fields.some(([other, field]) => replace(other, field) !== undefined)
      for (const repeats of [true, false])
        yield form(`${repeats ? 'repeats' : 'has many'} ${path}`, [
          ...sized({ repeats }),
          ...(hasGreedy ? sized({ repeats, replace }) : []),
        ])
      const long = (other: string, length: number, bytes: number): Variation => ({
        lengths: { [path]: length },
        replace: (at, { kind }, index) =>
          at === other && kind === 'string' ? longString(index, bytes) : undefined,
      })
      if (own.length > 0)
        yield form(
          `has long strings in ${path}`,
          own.flatMap(other => [
            long(other, 60, STRING_BYTES_MAX),
            long(other, 990, 16_000),
            long(other, 990, 16_400),
          ]),
        )
      if (outer.length > 0)
        yield form(
          `has a long string above ${path}`,
          outer.flatMap(other => [
            long(other, 490, STRING_BYTES_MAX),
            long(other, 9_900, 1_500),
            long(other, 9_900, STRING_BYTES_MAX),
          ]),
        )
    }
    for (const path of pathsOf('string').filter(path => fresh.includes(path)))
      yield form(
        `has degenerate strings as ${path}`,
        STRINGS.map(text => setting(path, text)),
      )
    for (const path of pathsOf('bytes').filter(path => fresh.includes(path)))
      yield {
        name: `${api.name} v${version} has huge ${path}`,
        build: () =>
          [500_000, 15 << 20, 90 << 20].map(bytes => frameOf(setting(path, Buffer.alloc(bytes, 'a,=')))),
      }
    if (version < versions[1]) continue
    yield form('asks for everything', [{}, { replace: greedy('') }])
    yield {
      name: `${api.name} v${version} declares huge sizes`,
      build() {
        const whole = formOf(api, version, new WholeValues(new SeededRandom(1), topicIds))
        const sizes = whole.sites.filter(({ kind }) => ['count', 'length', 'tags'].includes(kind))
        const huge = ({ isCompact, size }: (typeof sizes)[number]) =>
          isCompact ? varint(2 ** 31) : number(size as 2 | 4, 2 ** (8 * size - 1) - 1)
        return [
          frameOf({}, longString(0)),
          ...sizes.map(site => framed(withSite(whole, site, huge(site)))),
          ...fields.flatMap(([path, { kind }]) =>
            kind in LARGEST ? frameOf(setting(path, LARGEST[kind])) : [],
          ),
        ]
      },
    }
  }
}
