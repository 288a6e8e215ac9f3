/** Carries out the faults that a test has set for an operation, in the order that Kafka's faults have. */
import type { HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import type { HostTesting } from '../../service.ts'
import { type S3ErrorCode, s3Error } from '../state/errors.ts'

export async function withFaults(
  faults: NonNullable<ReturnType<HostTesting['faultsFor']>>,
  http: HttpRequest,
  handle: () => Promise<HttpResponse>,
): Promise<HttpResponse> {
  const failureAt = async (moment: 'before' | 'after') => {
    const due = faults.filter(({ when }) => when === moment)
    for (const fault of due) await fault.wait(http.signal)
    const drops = due.some(({ effect }) => effect.kind === 'disconnect')
    if (drops) http.disconnect?.()
    const [code] = due.flatMap(({ effect }) => (effect.kind === 'error' ? (effect.error as S3ErrorCode) : []))
    if (drops || http.signal.aborted) return s3Error('ServiceUnavailable')
    return code && s3Error(code, `${code} (injected fault)`)
  }
  const early = await failureAt('before')
  if (early) throw early
  const response = await handle()
  const late = await failureAt('after')
  if (!late) return response
  // The function of a body frees what the handler holds. This `write` ends it.
  if (typeof response.body === 'function') await response.body(() => Promise.reject(late)).catch(() => {})
  throw late
}
