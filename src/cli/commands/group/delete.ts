/** `loggerhead group delete` deletes groups, and `loggerhead group delete-offsets` some of their offsets. */
import { deleteOffsets } from '../../../client/group-offsets.ts'
import { deleteGroup, offsetsOfGroup } from '../../../client/groups.ts'
import { deleteShareOffsets } from '../../../client/share/share-offsets.ts'
import { sortPartitions, topicPartitionKey } from '../../../client/topic-partition.ts'
import { type DeleteOptions, mayDeleteNames } from '../../confirm.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import { InputError } from '../../failure.ts'
import { matchingGroups, requireGroup } from '../../group-names.ts'
import { type NamedOutcome, printOutcomes, printPartitionOutcomes } from '../../output/outcomes.ts'
import { type PartitionsOption, requirePartitions } from '../../topic-names.ts'

export async function removeGroups(run: ClusterRun<DeleteOptions>, given: readonly string[]): Promise<void> {
  const { client, options } = run
  const names = options.regex ? await matchingGroups(client, given) : given
  if (options.dry && !options.regex) for (const name of names) await requireGroup(client, name)
  if (!(await mayDeleteNames(run, 'group', names))) return
  const outcomes: NamedOutcome[] = []
  for (const name of names) outcomes.push({ name, error: await deleteGroup(client, name) })
  await printOutcomes(run, outcomes, { kind: 'group', done: 'OK' })
}

export async function removeOffsets(
  run: ClusterRun<PartitionsOption & { topics: string }>,
  group: string,
): Promise<void> {
  const { client, options } = run
  const { type } = await requireGroup(client, group)
  if (type === 'share' && options.partitions !== undefined)
    throw new InputError(
      `--partitions: ${group} is a share group, whose offsets can only be deleted for whole topics`,
    )
  const chosen = new Set(
    (await requirePartitions(client, options.topics.split(','), options)).map(topicPartitionKey),
  )
  const offsets = (await offsetsOfGroup(client, { group, type })).filter(one =>
    chosen.has(topicPartitionKey(one)),
  )
  if (offsets.length === 0)
    throw new InputError(
      `group ${group} has no offsets for these partitions: see loggerhead group describe ${group}`,
    )
  const remove = type === 'share' ? deleteShareOffsets : deleteOffsets
  await printPartitionOutcomes(run, sortPartitions(await remove(client, group, offsets)))
}
