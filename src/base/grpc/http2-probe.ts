/**
 * Detects that Node's HTTP/2 was loaded with a fake `setImmediate`. Node keeps that function out of reach,
 * so only a trial call, made in memory, can tell.
 */
import { connect, performServerHandshake } from 'node:http2'
import { type Clock, pause } from '../clock.ts'

type Socket = Parameters<typeof performServerHandshake>[0]

/** Many short waits, so that a pause of the process does not count as a failure. */
const WAITS_MAX = 100
const WAIT_MS = 10

/** Returns whether a call between two connected streams ends. */
export async function probeHttp2([near, far]: [Socket, Socket], clock: Clock): Promise<boolean> {
  const ignore = () => {}
  const server = performServerHandshake(far).on('error', ignore)
  server.on('stream', stream => {
    stream.on('error', ignore).on('wantTrailers', () => stream.sendTrailers({ done: '1' }))
    stream.respond({}, { waitForTrailers: true })
    stream.end()
  })
  const client = connect('http://probe', { createConnection: () => near }).on('error', ignore)
  let hasEnded = false
  const call = client.request().on('error', ignore)
  call.on('trailers', () => (hasEnded = true)).resume()
  for (let waits = 0; !hasEnded && waits < WAITS_MAX; waits++) await pause(clock, WAIT_MS, 'http2-probe')
  client.destroy()
  server.destroy()
  return hasEnded
}
