/**
 * Restores the parts of a cluster's snapshot that are not topics: schemas, group offsets, users and rules.
 *
 * Invariant: each function only adds what the cluster lacks. So it can run again, and replaces nothing.
 */
import { jumpFrom } from '../../base/counter-jump.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { listUsers, setCredential } from '../../client/admin/users.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { readBounds } from '../../client/offsets.ts'
import { Producer } from '../../client/producer.ts'
import { Reader } from '../../client/reader.ts'
import { keyOf } from '../../client/topic-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { parseFields, records, values } from '../../services/registry/state/records.ts'
import type { ClusterSnapshot, SavedOffset } from '../../storage/remote/cluster-snapshot.ts'
import { InputError } from '../failure.ts'
import { namesText } from '../output/table.ts'
import type { Report } from './plan.ts'

const GROUPS_AT_ONCE = 8
const IDS_KEY = records.ids(new Map()).key

/** Fills `_schemas`, which must exist. Leaves it alone if it has anything that the snapshot lacks. */
export async function restoreSchemas(
  client: KafkaClient,
  snapshot: ClusterSnapshot,
  report: Report,
): Promise<void> {
  const saved = new Map(snapshot.schemas.map(({ key, value }) => [key, value]))
  // Records may name schemas that were registered after the snapshot. No new schema may get their ids.
  const ids = new Map(values.ids(parseFields(saved.get(IDS_KEY) ?? '{"ids":{}}')))
  ids.set('*', jumpFrom(Math.max(0, ...ids.values()), client.clock.wall(), 1))
  saved.delete(IDS_KEY)
  const missing = new Map([[IDS_KEY, records.ids(ids).value!], ...saved])
  const [bounds] = await readBounds(client, [{ topic: SCHEMAS_TOPIC, partition: 0 }])
  let hasOthers = false
  for await (const batch of new Reader(client, [
    { ...bounds!, offset: bounds!.start, endOffset: bounds!.end },
  ]).batches())
    for (const record of batch.records) {
      const key = String(record.key)
      if (key === IDS_KEY || saved.get(key) === record.value?.toString()) missing.delete(key)
      else hasOthers = true
    }
  if (hasOthers && missing.size > 0) {
    report.problems.push(
      `the registry has other schemas already; delete ${SCHEMAS_TOPIC} to get those of the snapshot`,
    )
    return
  }
  const producer = new Producer(client)
  const rest = { headers: [], timestamp: client.clock.wall(), partition: 0 }
  for (const [key, value] of missing)
    await producer.send(SCHEMAS_TOPIC, { key: Buffer.from(key), value: Buffer.from(value), ...rest })
  await producer.flush()
  report.restored.push('the schemas')
}

/** Commits offsets for the partitions in which their groups have none. */
export async function restoreOffsets(
  client: KafkaClient,
  offsets: readonly SavedOffset[],
  report: Report,
): Promise<void> {
  await forEachConcurrently(
    GROUPS_AT_ONCE,
    Map.groupBy(offsets, one => one.group),
    async ([group, saved]) => {
      const present = new Set((await fetchCommitted(client, group)).map(keyOf))
      try {
        await commitOffsets(
          client,
          group,
          saved.filter(one => !present.has(keyOf(one))),
        )
      } catch (error) {
        if (!(error instanceof KafkaError) || error.error !== 'UNKNOWN_MEMBER_ID') throw error
        throw new InputError(
          `group ${group} has members, so its offsets cannot be restored; stop them, and run this command again`,
        )
      }
    },
  )
  const groups = new Set(offsets.map(one => one.group))
  if (groups.size > 0) report.restored.push(`the offsets of the groups ${namesText([...groups])}`)
}

export async function restoreAccess(
  client: KafkaClient,
  { credentials, acls }: ClusterSnapshot,
  report: Report,
): Promise<void> {
  const present = new Set(credentials.length > 0 ? (await listUsers(client)).map(({ name }) => name) : [])
  for (const [name, saved] of Map.groupBy(credentials, one => one.name)) {
    if (present.has(name)) report.notes.push(`user ${name} exists already, and keeps its password`)
    for (const { mechanism, iterations, salt, storedKey, serverKey } of present.has(name) ? [] : saved) {
      const keys = Buffer.concat([storedKey, serverKey].map(key => Buffer.from(key, 'base64')))
      const error = await setCredential(client, {
        name,
        mechanism,
        iterations,
        salt: Buffer.from(salt, 'base64'),
        keys,
      })
      if (error) throw error
    }
  }
  if (credentials.length > 0) report.restored.push('the users')
  if (acls.length === 0) return
  // One request has all rules, because some of them alone could lock this client out.
  const error = (await createAcls(client, acls)).find(Boolean)
  if (error) report.problems.push(`access rules were refused: ${error.message}`)
  else report.restored.push('the access rules')
}
