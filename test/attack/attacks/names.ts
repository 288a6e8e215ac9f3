/** Attacks with names that have a special meaning in file systems, in JavaScript or in the log. */
import { readdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { ErrorCode, errorName } from '../../../src/protocol/errors.ts'
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { DeleteGroups } from '../../../src/protocol/messages/delete-groups.ts'
import { DeleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { DescribeConfigs } from '../../../src/protocol/messages/describe-configs.ts'
import { DescribeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { OffsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { PlausibleValues } from '../../support/fixtures/plausible-values.ts'
import { formOf, framed, number } from '../../support/fixtures/wire-form.ts'
import type { Attack } from '../attack.ts'
import type { Target } from '../target.ts'

const { INVALID_TOPIC_EXCEPTION, NONE } = ErrorCode
const LINE_BREAKS = 'me\r\n{"level":"error","event":"forged","text":"forged"}\r\n\u2028\u001b[31m'

const topicNames: [name: string, code: number][] = [
  ['.', INVALID_TOPIC_EXCEPTION],
  ['..', INVALID_TOPIC_EXCEPTION],
  ['', INVALID_TOPIC_EXCEPTION],
  ['a/b', INVALID_TOPIC_EXCEPTION],
  ['../../escaped', INVALID_TOPIC_EXCEPTION],
  ['/etc/escaped', INVALID_TOPIC_EXCEPTION],
  ['a\\b', INVALID_TOPIC_EXCEPTION],
  ['nul\0', INVALID_TOPIC_EXCEPTION],
  ['line\r\nbreak', INVALID_TOPIC_EXCEPTION],
  ['ümlaut', INVALID_TOPIC_EXCEPTION],
  ['💥', INVALID_TOPIC_EXCEPTION],
  ['%2e%2e', INVALID_TOPIC_EXCEPTION],
  ['x'.repeat(250), INVALID_TOPIC_EXCEPTION],
  ['x'.repeat(32_767), INVALID_TOPIC_EXCEPTION],
  ['__cluster_metadata', INVALID_TOPIC_EXCEPTION],
  ['x'.repeat(249), NONE],
  ['...', NONE],
  ['__proto__', NONE],
  ['constructor', NONE],
  ['toString', NONE],
  ['hasOwnProperty', NONE],
]

function foldersOf({ broker }: Target): string[] {
  return [...readdirSync(broker.logFolder), ...readdirSync(dirname(broker.logFolder))]
}

async function oddTopics(target: Target): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  const served = topicNames.filter(([, code]) => code === NONE).map(([name]) => name)
  await client.request(DeleteTopics, 3, { topicNames: served, timeoutMs: 5_000 })
  const before = new Set(foldersOf(target))
  const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  for (const [name, expected] of topicNames) {
    const shown = JSON.stringify(name.slice(0, 30))
    const topics = [{ name, ...shape }]
    const [created] = (await client.request(CreateTopics, 5, { topics, timeoutMs: 5_000 })).topics
    if (created!.errorCode !== expected) problems.push(`${shown}: ${errorName(created!.errorCode)}`)
    const used = await client.request(Metadata, 9, { topics: [{ name }], allowAutoTopicCreation: true })
    if (used.topics[0]!.errorCode !== expected) {
      problems.push(`${shown} on use: ${errorName(used.topics[0]!.errorCode)}`)
    }
    const resources = [{ resourceType: 2, resourceName: name, configurationKeys: null }]
    const described = await client.request(DescribeConfigs, 2, { resources })
    if (described.results[0]!.errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) {
      problems.push(`DescribeConfigs of ${shown}`)
    }
  }
  // The broker creates the folder of a partition some time after the topic. So folders for the topics of
  // earlier attacks might still appear during this attack. They are allowed.
  const { topics: known } = await client.request(Metadata, 9, { topics: null })
  const expected = new Set(known.map(({ name }) => name))
  const strangers = foldersOf(target).filter(
    name => !before.has(name) && !expected.has(name.replace(/-\d+$/, '')),
  )
  if (strangers.length > 0) problems.push(`unexpected folders: ${strangers.join(', ')}`)
  await client.request(DeleteTopics, 3, { topicNames: served, timeoutMs: 5_000 })
  await client.close()
  return problems
}

const groupIds = [
  '..',
  'a/b',
  'nul\0',
  '__proto__',
  'constructor',
  'line\r\nbreak',
  '\u2028',
  'x'.repeat(32_000),
]

async function oddGroups(target: Target): Promise<string[]> {
  const problems: string[] = []
  const client = await target.client()
  for (const groupId of groupIds) {
    const shown = JSON.stringify(groupId.slice(0, 30))
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '__proto__' }]
    const topics = [{ name: 'prey-0', partitions }]
    const request = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics }
    const committed = await client.request(OffsetCommit, 8, request)
    const code = committed.topics[0]!.partitions[0]!.errorCode
    const asked = [{ name: 'prey-0', partitionIndexes: [0] }]
    const fetched = await client.request(OffsetFetch, 7, { groupId, topics: asked, requireStable: false })
    const offset = fetched.topics[0]!.partitions[0]!.committedOffset
    if (code === ErrorCode.UNKNOWN_SERVER_ERROR || offset !== (code === NONE ? 7 : -1)) {
      problems.push(`${shown}: ${errorName(code)}, then offset ${offset}`)
    }
    const described = await client.request(DescribeGroups, 5, { groups: [groupId] })
    if (described.groups[0]!.groupId !== groupId) problems.push(`${shown} is described under another name`)
  }
  await client.request(DeleteGroups, 2, { groupsNames: groupIds })
  await client.close()
  return problems
}

/** Checks that a client cannot add forged lines to the broker's log, and cannot split its lines. */
async function forgedLogLines(target: Target): Promise<string[]> {
  const values = new PlausibleValues(target.random)
  // When this member joins, the broker logs the names of the group and of the group's protocol. For each of
  // the two invalid requests below, the broker logs why it closes the connection.
  const member = await target.client()
  const request = {
    groupId: LINE_BREAKS,
    sessionTimeoutMs: 6_000,
    rebalanceTimeoutMs: 100,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: LINE_BREAKS, metadata: Buffer.alloc(0) }],
  }
  await member.request(JoinGroup, 1, request, LINE_BREAKS)
  await member.close()
  const name = Buffer.from(LINE_BREAKS)
  const head = Buffer.concat([number(2, 3), number(2, 1), number(4, 1), number(2, name.length), name])
  await target.answerTo(framed(Buffer.concat([head, number(4, 1_000_000)])))
  const form = formOf(Metadata, 9, values, { clientId: LINE_BREAKS })
  await target.answerTo(framed(Buffer.concat([form.bytes, name])))
  const problems: string[] = []
  const lines = target.logText().split('\n').slice(0, -1)
  for (const line of lines)
    if (!isWhole(line)) problems.push(`a line of the log is incomplete: ${line.slice(0, 200)}`)
  if (lines.some(line => line.includes('\u001b'))) problems.push('the log contains control characters')
  if (target.log().some(({ event }) => event === 'forged')) problems.push('a line of the log is forged')
  if (!target.logText().includes('forged'))
    problems.push('the log does not mention the member, so nothing was tested')
  return problems
}

function isWhole(line: string): boolean {
  try {
    return typeof JSON.parse(line).event === 'string'
  } catch {
    return false
  }
}

export const names: readonly Attack[] = [
  { name: 'topics with unusual names', play: oddTopics },
  { name: 'groups with unusual names', play: oddGroups },
  { name: 'line breaks in logged names', play: forgedLogLines },
]
