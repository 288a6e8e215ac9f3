/** Polls the console's API and the metrics of all nodes, as an operator with an open dashboard does. */

import { type ClusterNode, host } from '../harness/cluster/cluster.ts'
import { sleep } from '../harness/process.ts'

export const onlookerPromises = { problems: 'console: no node blames itself or the request' }

const pauseMs = 100
const answerMs = 5_000

/** Returns the paths that describe a whole cluster, and one of its topics. */
export function consolePaths(topic: string): string[] {
  const lists = 'overview cluster topics groups replicas moves clients transactions rebalances engines store'
  const ofServices = 'subjects subscriptions mirrors buckets exports?port=volumes exports?port=files keys'
  const ofTopic = `topic?name=${topic} raft?topic=${topic}&partition=0 segments?topic=${topic}&partition=0`
  return ['/metrics', ...`${lists} ${ofServices} ${ofTopic}`.split(' ').map(route => `/api/v1/${route}`)]
}

export class Onlooker {
  /** The responses in which a node has blamed itself or the request. */
  readonly problems: string[] = []
  answers = 0
  #isStopping = false
  #running: Promise<void> | undefined

  start(nodes: readonly ClusterNode[], topic: string): void {
    this.#running = this.#run(nodes, consolePaths(topic))
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async #run(nodes: readonly ClusterNode[], paths: readonly string[]): Promise<void> {
    for (let count = 0; !this.#isStopping; count++, await sleep(pauseMs)) {
      const { name, httpPort } = nodes[count % nodes.length]!
      const path = paths[Math.floor(count / nodes.length) % paths.length]!
      try {
        const signal = AbortSignal.timeout(answerMs)
        const response = await fetch(`http://${host}:${httpPort}${path}`, { signal })
        const body = await response.text()
        if (response.ok) this.answers++
        else if (response.status === 400 || response.status === 500)
          this.problems.push(`${name} has answered ${path} with ${response.status} ${body}`)
      } catch {
        // The node is down or paused.
      }
    }
  }
}
