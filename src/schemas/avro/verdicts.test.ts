import { expect, test } from 'vitest'
import { disagreements, VERDICTS_TIMEOUT_MS } from '../../../test/support/checkers/registry-verdicts.ts'
import { pairOf } from '../../../test/support/fixtures/avro-pairs.ts'
import { avro } from './avro.ts'

const recording = new URL('testdata/verdicts.txt', import.meta.url)
/** Confluent fails on a reference in which a default has a value of a mutually recursive record. */
const exceptions = [541, 1337, 1662]

test("stores the texts and reaches the verdicts of Confluent's registry", {
  timeout: VERDICTS_TIMEOUT_MS,
}, async () => {
  expect(await disagreements({ type: 'AVRO', format: avro, pairOf, recording, exceptions })).toEqual([])
})
