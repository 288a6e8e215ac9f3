/** Attacks on the console, which shares its port with health and metrics. */
import { sleep } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import { PASSWORD, USER } from '../login-listeners.ts'
import type { Target } from '../target.ts'
import { get as getAnonymously, open, say } from './http.ts'

const get = (path: string, more = '') =>
  getAnonymously(path, `Authorization: Basic ${btoa(`${USER}:${PASSWORD}`)}\r\n${more}`)

const post = (path: string, body: string, length = Buffer.byteLength(body)) =>
  `${get(`/api/v1/${path}`, `Content-Type: application/json\r\nContent-Length: ${length}\r\n`).replace('GET', 'POST')}${body}`

const watching = (route: string, count: number) =>
  JSON.stringify({ watches: Array.from({ length: count }, () => ({ route, everyMs: 250 })) })

const requests: [name: string, words: string, status: number][] = [
  [
    'a forged token',
    getAnonymously('/api/v1/session', `Authorization: Bearer cG9saXRl.1.${'A'.repeat(43)}\r\n`),
    401,
  ],
  ['a file outside of the page', get('/assets/../../package.json'), 404],
  ['a route named like a member of objects', get('/api/v1/__proto__'), 404],
  ['a broken escape', get('/api/v1/topic?name=%ff%zz'), 404],
  ['a number that does not fit', get('/api/v1/topics?skip=9223372036854775807'), 400],
  ['JSON nested 30,000 deep', post('topics', `{"name":${'['.repeat(30_000)}${']'.repeat(30_000)}}`), 400],
  ['a body of 2^40 bytes', post('topics', '', 2 ** 40), 413],
  ['1,000 watches', post('live', watching('GET /session', 1_000)), 400],
]

export async function oddConsoleRequests(target: Target): Promise<string[]> {
  const problems: string[] = []
  for (const [name, words, status] of requests) {
    const answer = await say(target, words)
    if (!answer.startsWith(`HTTP/1.1 ${status} `))
      problems.push(`${name}: ${JSON.stringify(answer.slice(0, 80))}`)
  }
  return problems
}

/** Fills the port with streams that nobody reads and bodies that never end. Health must still be served. */
async function crowd(target: Target): Promise<string[]> {
  const words = [post('live', watching('GET /session', 16)), post('topics', '{', 60_000)]
  const sockets = []
  for (let count = 0; count < 300; count++) {
    const socket = await open(target)
    socket?.pause().write(words[count % 2]!)
    sockets.push(socket)
  }
  await sleep(1_000)
  const answer = await say(target, get('/health/ready'))
  for (const socket of sockets) socket?.destroy()
  return answer.startsWith('HTTP/1.1 200 ') ? [] : [`health: ${answer.slice(0, 80)}`]
}

export const webConsole: readonly Attack[] = [
  { name: 'unusual requests to the console', play: oddConsoleRequests },
  { name: 'a crowd of tabs of the console', play: crowd },
]
