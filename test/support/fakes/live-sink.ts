/** A real HTTP server that takes the requests of a subscription. It closes when its test ends. */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'

/** The test may change `status` and `response` at any time. */
export async function openLiveSink(status = 200, response = '') {
  const requests: { headers: IncomingHttpHeaders; body: string }[] = []
  const server = createServer(async (request, out) => {
    requests.push({ headers: request.headers, body: await text(request).catch(() => '') })
    out.writeHead(sink.status).end(sink.response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const sink = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/hook`,
    requests,
    status,
    response,
  }
  return sink
}
