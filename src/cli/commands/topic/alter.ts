/** `loggerhead topic alter`: changes the settings of topics. */
import { alterConfigs } from '../../../client/admin/configs.ts'
import { type ChangeOptions, changesFrom } from '../../config-changes.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import { type NamedOutcome, printOutcomes } from '../../output/outcomes.ts'
import { requireTopics } from '../../topic-names.ts'

export async function alterTopics(run: ClusterRun<ChangeOptions>, names: readonly string[]): Promise<void> {
  const { client, options } = run
  const changes = changesFrom(options)
  const { dry = false } = options
  const topics = await requireTopics(client, names)
  const outcomes: NamedOutcome[] = []
  for (const { name } of topics) {
    const error = await alterConfigs(client, { type: 'topic', name }, changes, { validateOnly: dry })
    outcomes.push({ name, error })
  }
  await printOutcomes(run, outcomes, { kind: 'topic', done: dry ? 'could be altered' : 'OK' })
}
