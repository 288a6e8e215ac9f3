/**
 * Declares scenarios that run against a cluster of three nodes. All scenarios of a suite share the cluster,
 * and each must leave all nodes running.
 *
 * Three nodes of Apache Kafka need a minute to start on a small machine. So the scenarios run against
 * Loggerhead only, and must check their results themselves. With COMPAT_LONG, they also run against Apache
 * Kafka, and the results must be equal, as in `scenario.ts`.
 */
import { afterAll, beforeAll, describe, test } from 'vitest'
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import { type Cluster, startCluster } from '../../test/support/harness/kraft-cluster.ts'
import { compare, requireSuccess } from './comparison.ts'

/** Whether the long form of the suites was asked for. */
const isLong = Boolean(process.env.COMPAT_LONG)

type Play = (cluster: Cluster) => Promise<unknown>

export interface ClusterScenarioOptions {
  timeoutMs?: number
  /** The reason why the scenario never runs against Apache Kafka. */
  loggerheadOnly?: string
}

export type DeclareInCluster = (title: string, play: Play, options?: ClusterScenarioOptions) => void

/** Declares the scenarios of a suite. `settingsOf` returns additional settings of a node. */
export function clusterSuite(
  name: string,
  declare: (scenario: DeclareInCluster) => void,
  settingsOf?: (nodeId: number) => Record<string, string>,
): void {
  const kinds: BrokerKind[] = isLong ? ['loggerhead', 'kafka'] : ['loggerhead']
  const clusters: Cluster[] = []
  describe(name, () => {
    beforeAll(async () => {
      clusters.push(...(await Promise.all(kinds.map(kind => startCluster(kind, settingsOf)))))
    }, 300_000)
    afterAll(() => Promise.all(clusters.map(cluster => cluster.remove())))
    declare((title, play, { timeoutMs = 60_000, loggerheadOnly } = {}) => {
      const heading = loggerheadOnly ? `${title} [loggerhead only: ${loggerheadOnly}]` : title
      test(heading, { timeout: timeoutMs * (isLong ? 3 : 1) }, async () => {
        const chosen = clusters.filter(({ kind }) => kind === 'loggerhead' || !loggerheadOnly)
        const outcomes = await Promise.allSettled(chosen.map(play))
        compare(
          name,
          title,
          requireSuccess(new Map(outcomes.map((outcome, index) => [chosen[index]!.kind, outcome]))),
        )
      })
    })
  })
}
