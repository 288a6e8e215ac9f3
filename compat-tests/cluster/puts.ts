/** A client that writes numbered keys into the key-value store, as those of `producers.ts` write records. */
import { sleep, until } from '../../test/support/harness/process.ts'
import type { Writing } from './producers.ts'

/** Time for which a client of the store tries one broker after another. */
const PUT_MS = 10_000
const PAUSE_MS = 20

export const base64 = (text: string) => Buffer.from(text).toString('base64')

export async function callStore(url: string, path: string, message: object, headers = {}) {
  const options = { method: 'POST', body: JSON.stringify(message), signal: AbortSignal.timeout(PUT_MS) }
  const response = await fetch(`${url}/v3/${path}`, { ...options, headers })
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as { kvs?: { key: string }[]; keys?: string[] }
}

/**
 * Puts numbered keys through all brokers in turn. Like etcd's clients, it tries the next one after an error.
 */
export function startPutting(urls: readonly string[]): Writing {
  const acknowledged: string[] = []
  const errors: string[] = []
  let isStopped = false
  let turn = 0
  const write = async () => {
    for (let number = 0; !isStopped; number++) {
      const key = base64(`key-${number}`)
      const put = () => callStore(urls[turn++ % urls.length]!, 'kv/put', { key }).catch(() => false)
      await until(`key ${number} to be put`, put, PUT_MS).then(
        () => acknowledged.push(key),
        error => errors.push(String(error)),
      )
      await sleep(PAUSE_MS)
    }
  }
  const done = write()
  return {
    get count() {
      return acknowledged.length
    },
    async stop() {
      isStopped = true
      await done
      return { acknowledged, errors }
    },
  }
}

/** Returns the keys of `startPutting` that a broker has, in the order of their text. */
export async function readPutKeys(url: string): Promise<string[]> {
  const { kvs = [] } = await callStore(url, 'kv/range', { key: base64('key-'), range_end: base64('key.') })
  return kvs.map(({ key }) => key).sort()
}
