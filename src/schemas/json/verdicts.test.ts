import { expect, test } from 'vitest'
import { disagreements, VERDICTS_TIMEOUT_MS } from '../../../test/support/checkers/registry-verdicts.ts'
import { pairOf } from '../../../test/support/fixtures/json-schema-pairs.ts'
import { jsonSchema } from './json-schema.ts'

const recording = new URL('testdata/verdicts.txt', import.meta.url)
/** One has `unevaluatedProperties` in a referenced schema with `$defs`, and one a `$ref` twice in a union. */
const exceptions = [155, 1478]

test("stores the texts and reaches the verdicts of Confluent's registry", {
  timeout: VERDICTS_TIMEOUT_MS,
}, async () => {
  expect(await disagreements({ type: 'JSON', format: jsonSchema, pairOf, recording, exceptions })).toEqual([])
})
