import { expect, test } from 'vitest'
import { pairOf } from '../../../test/support/protobuf-pairs.ts'
import { disagreements, VERDICTS_TIMEOUT_MS } from '../../../test/support/registry-verdicts.ts'
import { protobuf } from './protobuf.ts'

const recording = new URL('testdata/verdicts.txt', import.meta.url)

test("stores the texts and reaches the verdicts of Confluent's registry", {
  timeout: VERDICTS_TIMEOUT_MS,
}, async () => {
  expect(await disagreements({ type: 'PROTOBUF', format: protobuf, pairOf, recording })).toEqual([])
})
