/** Attacks on the ports of the schema registry, the event bus with its REST Proxy, and the object store. */
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { sleep } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import { PASSWORD, USER } from '../login-listeners.ts'
import type { Target } from '../target.ts'
import { get, open, say } from './http.ts'

type Port = keyof Target['servicePorts']

const LOGIN = `Basic ${btoa(`${USER}:${PASSWORD}`)}`
const CHUNKED = 'Transfer-Encoding: chunked\r\n'
const FORM = 'multipart/form-data; boundary=b'
const AVRO = 'application/vnd.kafka.avro.v2+json'
const chunk = (text: string) => `${text.length.toString(16)}\r\n${text}\r\n`
const nested = (start: string, end: string) => start.repeat(9_000) + end.repeat(9_000)

/** Returns the head of a request of the polite user. */
function head(port: Port, line: string, more = '', type = 'application/json'): string {
  const [method, path] = line.split(' ') as [string, string]
  const date = new Date().toUTCString()
  const signature = createHmac('sha1', PASSWORD).update([method, '', type, date, path].join('\n'))
  const login = port === 's3' ? `AWS ${USER}:${signature.digest('base64')}` : LOGIN
  const headers = `Authorization: ${login}\r\nDate: ${date}\r\nContent-Type: ${type}\r\n${more}`
  return get(path, headers).replace('GET', method)
}

function ask(target: Target, port: Port, line: string, body = '', type?: string): Promise<string> {
  const words = head(port, line, `Content-Length: ${body.length}\r\n`, type) + body
  return say(target, words, target.servicePorts[port])
}

const fields = [{ name: 'a', type: 'string', default: 'x'.repeat(500_000) }]
const DEFAULTS_BOMB = JSON.stringify({
  value_schema: JSON.stringify({ type: 'record', name: 'r', fields }),
  records: Array(10_000).fill({ value: {} }),
})

const requests: [name: string, status: number, Port, line: string, body?: string, type?: string][] = [
  ['a deep schema', 422, 'schemas', 'POST /subjects/a/versions', `{"schema":"${nested('[', ']')}"}`],
  ['a broken escape', 400, 'schemas', 'GET /contexts/%ff/subjects'],
  ['deep JSON', 400, 'events', 'PUT /events/v1/subscriptions/a', `{"topics":${nested('[', ']')}}`],
  ['defaults of 5 GB', 400, 'events', 'POST /topics/defaults', DEFAULTS_BOMB, AVRO],
  ['a bucket', 200, 's3', 'PUT /attacked'],
  ['deep XML', 400, 's3', 'POST /attacked?delete', nested('<a>', '</a>')],
  [
    'an entity',
    400,
    's3',
    'POST /attacked?delete',
    '<!DOCTYPE a [<!ENTITY b SYSTEM "/etc/passwd">]><a>&b;</a>',
  ],
  ['a form without an end', 400, 's3', 'POST /attacked', `--b\r\n${'x'.repeat(50_000)}`, FORM],
]

export async function oddServiceRequests(target: Target): Promise<string[]> {
  const problems: string[] = []
  for (const [name, status, ...request] of requests) {
    const answer = await ask(target, ...request)
    if (!answer.startsWith(`HTTP/1.1 ${status} `)) problems.push(`${name}: ${answer.slice(0, 400)}`)
  }
  return problems
}

async function longQuery({ servicePorts }: Target): Promise<string[]> {
  const session = connect(`http://127.0.0.1:${servicePorts.events}`)
  const query = Array.from({ length: 15_000 }, (_, index) => index.toString(36)).join('&')
  const request = session.request({ ':path': `/events/v1/subscriptions?${query}`, authorization: LOGIN })
  const [{ ':status': status }] = await once(request, 'response').finally(() => session.destroy())
  return status === 400 ? [] : [`status ${status}`]
}

/** Opens connections, and then sends the same words on each. */
async function crowd(target: Target, port: Port, count: number, words: string) {
  const sockets = await Promise.all(
    Array.from({ length: count }, () => open(target, target.servicePorts[port])),
  )
  const bytes = Buffer.from(words)
  return sockets.map(socket => {
    socket!.write(bytes)
    return socket!
  })
}

/** Sends bodies without an end, with a login and without, and many requests without a pause. */
async function tinyPieces(target: Target): Promise<string[]> {
  const chunks = chunk('a').repeat(20_000)
  const crowds = await Promise.all([
    crowd(target, 'schemas', 8, get('/subjects', CHUNKED) + chunks),
    crowd(target, 'events', 8, 'GET / HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(2_000)),
    crowd(target, 's3', 8, head('s3', 'PUT /attacked/endless', CHUNKED) + chunks),
  ])
  // The broker closes a connection only when it has read everything.
  await Promise.all(
    crowds
      .flat()
      .map(socket => socket.closed || new Promise(resolve => socket.end().resume().on('close', resolve))),
  )
  return []
}

async function endlessRecords(target: Target): Promise<string[]> {
  const [, id] = /"cluster_id":"(.+?)"/.exec(await ask(target, 'events', 'GET /v3/clusters'))!
  const request = head('events', `POST /v3/clusters/${id}/topics/a/records`, CHUNKED)
  const sockets = await crowd(target, 'events', 36, request + chunk(`{"value":"${'a'.repeat(8_000_000)}`))
  const refusal = new Promise<string[]>(resolve => {
    for (const socket of sockets)
      socket.on('data', data => data.includes('"error_code":50003') && resolve([]))
  })
  const problems = await Promise.race([refusal, sleep(60_000).then(() => ['the broker holds all records'])])
  for (const socket of sockets) socket.resetAndDestroy()
  return problems
}

export const services: readonly Attack[] = [
  { name: 'services: unusual requests', play: oddServiceRequests },
  { name: 'services: a query with 15,000 names', play: longQuery },
  { name: 'services: endless bodies in chunks of one byte', play: tinyPieces },
  { name: 'services: streams of records that never end', play: endlessRecords },
]
