/** Sends requests to the JSON gateway of a broker in this process. */
import type { Broker } from '../../src/broker/broker.ts'

/** Posts a message to a path after `/v3/`. Returns the message of the answer, which may be an error. */
export async function post({ context }: Broker, path: string, message: object = {}) {
  const { body } = await context.store.answer({
    method: 'POST',
    url: `/v3/${path}`,
    clientHost: '',
    header: () => undefined,
    body: Buffer.from(JSON.stringify(message)),
    signal: new AbortController().signal,
  })
  return JSON.parse(body as string)
}
