/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { disagreements, VERDICTS_TIMEOUT_MS } from '../../../test/support/checkers/registry-verdicts.ts'
import { pairOf } from '../../../test/support/fixtures/protobuf-pairs.ts'
import { protobuf } from './protobuf.ts'

const recording = new URL('testdata/verdicts.txt', import.meta.url)

test("stores the texts and reaches the verdicts of Confluent's registry", {
  timeout: VERDICTS_TIMEOUT_MS,
}, async () => {
  expect(await disagreements({ type: 'PROTOBUF', format: protobuf, pairOf, recording })).toEqual([])
})
