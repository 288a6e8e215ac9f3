/**
 * `node --import 'turn-meter.mjs?port=N' …`: answers each HTTP request with the longest turn of the event loop
 * since the request before, in milliseconds. The broker's own metric samples only every 20 ms, so it can be
 * lower than a turn by that much.
 */
import { createServer } from 'node:http'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  const delays = monitorEventLoopDelay({ resolution: 1 })
  delays.enable()
  const server = createServer((_request, response) => {
    response.end(`${delays.max / 1e6}`)
    delays.reset()
  })
  server.listen(Number(new URL(import.meta.url).searchParams.get('port')), '127.0.0.1').unref()
}
