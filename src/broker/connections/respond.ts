/** Encodes the response to a request, and notes its first error for the console's list of clients. */
import { ErrorCode } from '../../protocol/errors.ts'
import { encodeResponse } from '../../protocol/header.ts'
import type { AnyApi, Api, Encodable, Fields } from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import type { AnyBody, RequestContext } from '../context.ts'
import { shapeOf } from '../requests/refuse-all.ts'
import { type Level, topicOf } from '../requests/response-shape.ts'

/** Hot path: the encoder visits every error code anyway, so a success is not searched for errors. */
export function respond<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  response: Encodable<Response>,
  context: RequestContext,
): Buffer[] {
  const writer = new Writer(true)
  const parts = encodeResponse(api, context.version, context.correlationId, response, writer)
  const code = writer.firstErrorCode
  // Every member of a group gets MEMBER_ID_REQUIRED once, as the first step of joining.
  if (code !== ErrorCode.NONE && code !== ErrorCode.MEMBER_ID_REQUIRED)
    context.session.usage?.noteError(api.name, code, failedTopicOf(api, response as AnyBody, code, context))
  return parts
}

function failedTopicOf(api: AnyApi, response: AnyBody, code: number, { broker, version }: RequestContext) {
  const { levels } = shapeOf(api, version)
  const failed = levels[0]?.subject === 'topic' ? findFailed(response, levels, code) : undefined
  return failed && topicOf(failed, id => broker.cluster.metadata.findTopicById(id)?.name)
}

/** Returns the first entry of the outermost list that has an error, in itself or in one of its own lists. */
function findFailed(body: AnyBody, [level, ...inner]: readonly Level[], code: number): AnyBody | undefined {
  const entries = level && body[level.list]
  if (!Array.isArray(entries)) return undefined
  return entries.find(entry => entry[level!.error ?? ''] === code || findFailed(entry, inner, code))
}
