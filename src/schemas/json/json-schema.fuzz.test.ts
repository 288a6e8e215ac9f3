/** Tests the format on random schemas and payloads. ajv, given the schema as it is, is a second opinion. */
import { Ajv } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { expect, test } from 'vitest'
import { unlessRefused } from '../../../test/support/checkers/registry-verdicts.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { pairOf } from '../../../test/support/fixtures/json-schema-pairs.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { broken } from '../../../test/support/harness/mutations.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { pick, type Random } from '../../base/random.ts'
import { SchemaBudget, SchemaError, SchemaLimitError } from '../format.ts'
import { jsonSchema } from './json-schema.ts'

const SEEDS = byEffort({ quick: 12, ci: 300, long: 30_000 })
const options = { timeout: byEffort({ quick: 10_000, ci: 60_000, long: 1_200_000 }) }

function randomValue(random: Random, depth = 0): unknown {
  const inner = () => Array.from({ length: random.below(4) }, () => randomValue(random, depth + 1))
  const choice = random.below(depth < 3 ? 4 : 2)
  if (choice < 2) return pick(random, [null, true, 0, 1, 2, 6, -1, 2.5, 100, '', 'a', 'b', 'x-1', '😀😀'])
  if (choice === 2) return inner()
  return Object.fromEntries(
    inner().map(value => [pick(random, ['a', 'b', 'c', 'id', 'x-1', '10', 'é/~']), value]),
  )
}

test('only a SchemaError comes out of broken schemas and payloads', options, () =>
  forEachSeed(SEEDS, seed => {
    const random = new SeededRandom(seed)
    const { older, newer } = pairOf(random)
    const stored = unlessRefused(() => jsonSchema.parse(older, new SchemaBudget(), 'stored'))
    for (let round = 0; round < 10; round++) {
      const text =
        round === 0
          ? newer.text
          : broken(Buffer.from(newer.text), random, () => Buffer.from(older.text)).toString()
      const checks = round % 2 ? 'new' : 'stored'
      const schema = unlessRefused(() => jsonSchema.parse({ ...newer, text }, new SchemaBudget(), checks))
      if (!schema) continue
      const again = jsonSchema.parse({ ...newer, text: schema.canonical() }, new SchemaBudget(), checks)
      expect(again.canonical()).toBe(schema.canonical())
      if (stored) jsonSchema.differences(schema, stored, 'reader', new SchemaBudget())
      if (stored) jsonSchema.differences(stored, schema, 'writer', new SchemaBudget())
      const payload = Buffer.from(JSON.stringify(randomValue(random)))
      for (const bytes of [payload, broken(payload, random, () => payload)]) {
        const json = unlessRefused(() => schema.toJson(bytes, [], new SchemaBudget()))
        if (json === undefined) continue
        const encoded = schema.encode(json, [], new SchemaBudget())
        expect(schema.decode(encoded, [], new SchemaBudget())).toEqual(
          schema.decode(bytes, [], new SchemaBudget()),
        )
      }
    }
  }),
)

test('a schema is compatible with itself', options, () =>
  forEachSeed(SEEDS, seed => {
    const { newer } = pairOf(new SeededRandom(seed))
    const [one, other] = [0, 1].map(() => unlessRefused(() => jsonSchema.parse(newer, new SchemaBudget())))
    if (one) expect(jsonSchema.differences(one, other!, 'reader', new SchemaBudget())).toEqual([])
  }),
)

/**
 * The schemas that ajv alone reads in another way: look-aheads, decimal fractions, other drafts, and
 * `contains` beside a tuple.
 */
const DEPARTURES = [/\(\?!/, /"multipleOf":0\.1/, /draft-0[46]|org\/schema/, /^(?=.*"contains).*[iI]tems":\[/]
const MODERN_DEPARTURES = [/"dependencies/, /unevaluated/]
/** ajv does not ignore the keywords beside a reference. */
const CLASSIC_DEPARTURES = [/"\$ref":"[^"]*",|,"\$ref/]

test('a payload is valid exactly if ajv alone finds it valid', options, () =>
  forEachSeed(SEEDS, seed => {
    const random = new SeededRandom(seed)
    const { text } = pairOf(random).older
    const schema = unlessRefused(() => jsonSchema.parse({ text, dependencies: [] }, new SchemaBudget()))
    const canonical = schema?.canonical() ?? ''
    const isModern = canonical.includes('draft/20')
    if (
      !schema ||
      [...DEPARTURES, ...(isModern ? MODERN_DEPARTURES : CLASSIC_DEPARTURES)].some(one => one.test(canonical))
    )
      return
    const ajv = new (isModern ? Ajv2020 : Ajv)({
      strict: false,
      meta: false,
      validateSchema: false,
      logger: false,
    })
    const plain = JSON.parse(canonical)
    for (let round = 0; round < 20; round++) {
      const value = randomValue(random)
      let isValid: boolean
      try {
        isValid = ajv.validate(plain, value)
      } catch {
        // ajv alone refuses some schemas, and has no limit of depth.
        return
      }
      const json = JSON.stringify(value)
      let fault: unknown
      try {
        schema.encode(json, [], new SchemaBudget())
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        fault = error
      }
      // A schema that refers to itself without end has no verdict. ajv passes it where it skips that part.
      if (fault instanceof SchemaLimitError) return
      expect(fault === undefined, `${json} for ${text}`).toBe(isValid)
    }
  }),
)
