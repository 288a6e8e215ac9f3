/** Describes the client of an HTTP request as procedures need it. */
import type { HttpRequest } from '../../../base/http/http.ts'
import type { RpcCaller } from '../../../base/rpc.ts'

export function callerOf({ signal }: HttpRequest<Buffer>): RpcCaller {
  return {
    get hasGone() {
      return signal.aborted
    },
    timeoutMs: undefined,
  }
}
