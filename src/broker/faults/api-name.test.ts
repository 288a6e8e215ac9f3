import { expectTypeOf, test } from 'vitest'
import type * as messages from '../../protocol/messages/index.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import type { ApiName } from './api-name.ts'

type WithSchema = {
  [Name in keyof typeof messages]: (typeof messages)[Name] extends AnyApi ? Name : never
}[keyof typeof messages]

// It is the compiler that fails here, in `npm run check`.
test('has the name of every API with a schema, and no other', () => {
  expectTypeOf<ApiName>().toEqualTypeOf<WithSchema>()
})
