/**
 * Provides a `docker` command that knows only `compose stop kafka-N` and `compose start kafka-N`, with which
 * sarama's tests take brokers down. It asks this process to stop or start the broker.
 */
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Brokers } from './brokers.ts'

export async function serveFakeDocker(brokers: Brokers, folder: string) {
  const obey = async (path = '') => {
    const [, action, nodeId] = /^\/compose\/(start|stop)\/kafka-(\d)$/.exec(path) ?? []
    if (!action) throw new Error(`unsupported command: docker${path.replaceAll('/', ' ')}`)
    await (action === 'start' ? brokers.startNode(Number(nodeId)) : brokers.stopNode(Number(nodeId)))
  }
  const server = createServer(({ url }, response) =>
    obey(url).then(
      () => response.end(),
      error => response.writeHead(500).end(String(error)),
    ),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const script = `#!/bin/sh\nexec curl --silent --fail-with-body --noproxy '*' "${url}/$1/$2/$3"\n`
  const binFolder = join(folder, 'bin')
  await mkdir(binFolder, { recursive: true })
  await writeFile(join(binFolder, 'docker'), script, { mode: 0o755 })
  return { binFolder, close: () => void server.close() }
}
