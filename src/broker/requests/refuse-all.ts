/** Builds responses in which every part of a request has the same error. */

import { errorName } from '../../protocol/errors.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import { errorDepth } from './error-depth.ts'
import type { AnyBody } from './request-context.ts'
import { canSplitRequest, refuseByPosition, splitRequest } from './response-error.ts'
import { type ResponseShape, responseShape } from './response-shape.ts'

/** The lists of requests whose entries have no names. The response has their results in the same order. */
const byPosition: Readonly<Record<string, string>> = { CreateAcls: 'creations', DeleteAcls: 'filters' }

const shapes = new Map<AnyApi, ResponseShape[]>()

/** Returns the shape of a response. It is computed once, because that takes longer than most requests. */
export function cachedResponseShape(api: AnyApi, version: number): ResponseShape {
  const known = shapes.get(api) ?? []
  shapes.set(api, known)
  known[version] ??= responseShape(api, version)
  return known[version]
}

export function refuseAll(
  api: AnyApi,
  request: AnyBody,
  { version }: { readonly version: number },
  { errorCode, errorMessage }: { readonly errorCode: number; readonly errorMessage: string | null },
): AnyBody {
  if (api.name === 'AlterUserScramCredentials') {
    // Two lists name the users. Without a result for each, a client would see no error.
    const changes = [request.deletions, request.upsertions].flat() as { name: string }[]
    // A set would take quadratic time for the names that `oversized-strings` refuses.
    const users = changes.map(({ name }) => name).sort()
    const distinct = users.filter((user, at) => user !== users[at - 1])
    return { results: distinct.map(user => ({ user, errorCode, errorMessage })) }
  }
  // Nobody serves a part of the request. So the other lists, such as the brokers in Metadata, are empty.
  const shape = { ...cachedResponseShape(api, version), hasOtherLists: false }
  const everywhere = { topic: undefined, partition: undefined }
  const part = { ...everywhere, findTopicName: () => undefined }
  const depth = errorDepth(shape, errorName(errorCode) ?? 'UNKNOWN_SERVER_ERROR', everywhere) ?? 0
  const refusal = { shape, depth, code: errorCode, text: errorMessage ?? '', part }
  const asked = byPosition[api.name]
  if (asked !== undefined) return refuseByPosition(refusal, request[asked] as readonly unknown[])
  // If the request does not name the entries that could have the error, the response is empty.
  return splitRequest(canSplitRequest(refusal, request) ? refusal : { ...refusal, depth: 0 }, request)
    .response
}
