/**
 * Runs the traffic of etcd's robustness tests against the key-value store, and has etcd's code validate the
 * history against the logs of the nodes.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { KV_TOPIC } from '../../../../src/protocol/internal/topic-names.ts'
import { type ClusterNode, host } from '../../../support/harness/cluster/cluster.ts'
import { lastLines, launchLines, until } from '../../../support/harness/process.ts'
import { progressMs, type Stage, type Verdict, type Workload } from '../workload.ts'
import { readPersistedRequests } from './persisted-requests.ts'
import { robustnessProgram, validateHistory } from './validation.ts'

/** The number of new revisions that counts as progress. */
const progressRevisions = 100
/** The validation says nothing about a kind of operation that never succeeded. */
const requiredCounts = ['writes', 'reads', 'reads at a revision', 'watch events']

export class RobustnessTraffic implements Workload {
  readonly topics = [KV_TOPIC]
  readonly #stage: Stage
  readonly #traffic: string
  readonly #history: string
  readonly #logFile: string
  #recorder: ReturnType<typeof launchLines> | undefined
  #highestRevision = 0

  constructor(stage: Stage, traffic: 'etcd' | 'kubernetes') {
    this.#stage = stage
    this.#traffic = traffic
    this.#history = join(stage.folder, 'history')
    this.#logFile = join(stage.folder, 'traffic.log')
  }

  async start(): Promise<void> {
    const endpoints = this.#stage.cluster.nodes.map(({ storePort }) => `${host}:${storePort}`)
    const args = ['record', this.#history, this.#traffic, ...endpoints]
    this.#recorder = launchLines(await robustnessProgram(), args, this.#logFile, console.log)
  }

  async progress(): Promise<void> {
    const { nodes } = this.#stage.cluster
    const reach = async (node: ClusterNode, wanted: number) => {
      const hasReached = async () => {
        if (!this.#recorder!.isRunning) throw this.#recorderError()
        const revision = await readRevision(node).catch(() => 0)
        this.#highestRevision = Math.max(this.#highestRevision, revision)
        return revision >= wanted
      }
      await until(`${node.name} to serve revision ${wanted}`, hasReached, progressMs, 200)
    }
    await reach(nodes[0]!, 1)
    const wanted = this.#highestRevision + progressRevisions
    for (const node of nodes) await reach(node, wanted)
  }

  async finish(): Promise<Verdict> {
    const { cluster } = this.#stage
    const recorder = this.#recorder!
    recorder.end()
    await until('the watchers to reach the last revision', () => !recorder.isRunning, progressMs)
    if ((await recorder.ended) !== 0) throw this.#recorderError()
    const stopProblems = await cluster.stop()
    for (const node of cluster.nodes) {
      const requests = (await readPersistedRequests(node)).map(request => request.toString('base64'))
      await writeFile(join(this.#history, `node-${node.id}.requests`), JSON.stringify(requests))
    }
    const verdict = await validateHistory(this.#history)
    const violations = {
      ...verdict.violations,
      'every kind of operation has succeeded': requiredCounts.flatMap(kind =>
        verdict.counts[kind] ? [] : `no ${kind}`,
      ),
      'the nodes stop cleanly': stopProblems,
    }
    return { ...verdict, violations }
  }

  async close(): Promise<void> {
    if (this.#recorder?.isRunning) this.#recorder.kill('SIGKILL')
    await this.#recorder?.ended
  }

  #recorderError(): Error {
    return new Error(`etcd's traffic has failed:\n${lastLines(this.#logFile)}`)
  }
}

/** Asks for the current revision with a linearizable read, which leaves no trace in the history. */
async function readRevision({ storePort }: ClusterNode): Promise<number> {
  const request = { method: 'POST', body: JSON.stringify({ key: btoa('none') }) }
  const url = `http://${host}:${storePort}/v3/kv/range`
  const response = await fetch(url, { ...request, signal: AbortSignal.timeout(2_000) })
  const { header } = (await response.json()) as { header: { revision: string } }
  return Number(header.revision)
}
