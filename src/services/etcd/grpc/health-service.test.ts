import { expect, test } from 'vitest'
import { healthMethods } from './health-service.ts'
import type { MessageStream } from './method.ts'

const [SERVING, NOT_SERVING] = [1, 2]

test('a broker does not serve before it has caught up, and tells watchers when it has', async () => {
  const ready = Promise.withResolvers<void>()
  const readiness = { reason: 'it is behind' as string | undefined, whenReady: ready.promise }
  const { Check, Watch } = healthMethods({ readiness })
  if (!('unary' in Check!) || !('stream' in Watch!)) throw new Error('the methods have other kinds')
  const request = { service: '' }
  const check = () => Check.unary(request, undefined as never)
  const sent: unknown[] = []
  const client = new AbortController()
  const send = async (response: unknown) => void sent.push(response)
  const watch = Watch.stream({ requests: [request], send, signal: client.signal } as unknown as MessageStream)
  expect(await check()).toEqual({ status: NOT_SERVING })
  await expect.poll(() => sent).toEqual([{ status: NOT_SERVING }])

  readiness.reason = undefined
  ready.resolve()
  expect(await check()).toEqual({ status: SERVING })
  await expect.poll(() => sent).toEqual([{ status: NOT_SERVING }, { status: SERVING }])
  client.abort()
  await watch
})
