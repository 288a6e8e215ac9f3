/** A client of Server-Sent Events in virtual time. It reads in the background, unless a test holds it. */
import type { BusClient } from '../fixtures/bus-fixture.ts'
import type { SentHeaders } from './port-client.ts'

export interface Frame {
  readonly id?: string
  readonly event?: string
  readonly data?: string
  readonly retry?: string
  /** A comment has the empty name. */
  readonly ''?: string
}

export async function openStream(client: BusClient, path: string, headers: SentHeaders = {}) {
  const exchange = await client.open(`GET /events/v1/topics/${path}`, '', {
    accept: 'text/event-stream',
    ...headers,
  })
  const frames: Frame[] = []
  let held: Promise<void> | undefined
  const stream = {
    frames,
    hasEnded: false,
    headers: () => exchange.headers,
    /** Returns the data of all CloudEvents so far. */
    data: () => frames.filter(one => one.data && !one.event).map(one => JSON.parse(one.data!).data),
    notices: (name: string) => frames.filter(one => one.event === name).map(one => JSON.parse(one.data!)),
    lastId: () => frames.findLast(one => one.id)!.id!,
    /** Stops reading until the returned function is called. */
    hold() {
      const { promise, resolve } = Promise.withResolvers<void>()
      held = promise
      return resolve
    },
    close: () => exchange.cancel(),
  }
  const read = async () => {
    let rest = ''
    for await (const bytes of exchange.body()) {
      const texts = (rest + bytes).split('\n\n')
      rest = texts.pop()!
      for (const text of texts)
        frames.push(Object.fromEntries(text.split('\n').map(line => /^(\w*): ?(.*)$/.exec(line)!.slice(1))))
      await held
    }
  }
  const end = () => {
    stream.hasEnded = true
  }
  read().then(end, end)
  return stream
}
