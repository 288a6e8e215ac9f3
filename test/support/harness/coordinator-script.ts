/**
 * Runs the commands of a transcript on a whole coordinator, with its log and its store.
 *
 *     topic t 4                      creates a topic, resizes it, or with 0 deletes it
 *     set standbyReplicas=1          changes settings; `policy` takes effect with the next `failover`
 *     consumer a topics=t regex=…    starts a member; `worker`, `thread` and `classic` start the other kinds
 *     beat a b [slow] [lost]         sends heartbeats; see `scripted-members`
 *     leave a [static]
 *     commit a t0 [epoch=2] [v=8]
 *     alter t0 7                     sets a start offset of a share group
 *     states [fail]                  shows the new calls to the share coordinator; later ones fail or succeed
 *     advance 1000
 *     failover [compact=0.5]         starts a new coordinator, whose log is compacted up to this share
 *     describe, records, delete      show the group, show the new records of the log, delete the group
 */
import type { GroupCoordinator } from '../../../src/coordinator/group-coordinator.ts'
import { readClassicAssignment } from '../../../src/coordinator/groups/consumer/embedded-protocol.ts'
import {
  GROUP_SETTINGS,
  type GroupSettings,
  STREAMS_SETTINGS,
} from '../../../src/coordinator/groups/group-settings.ts'
import { serveAlterShareOffsets } from '../../../src/coordinator/groups/share/share-requests.ts'
import type { ShareStateCalls } from '../../../src/coordinator/groups/share/share-states.ts'
import type { ShareKey } from '../../../src/coordinator/share-state/share-state.ts'
import { errorName, KafkaError } from '../../../src/protocol/errors.ts'
import { groupRecords, readRecordKey } from '../../../src/protocol/internal/coordinator-records.ts'
import { commitRequest, openCoordinator } from '../clients/group-client.ts'
import {
  GROUP_ID,
  itemsOf,
  named,
  type Options,
  ScriptedClassic,
  ScriptedConsumer,
  type ScriptedMember,
  ScriptedThread,
  ScriptedWorker,
  type Stage,
} from '../clients/scripted-members.ts'
import { ManualClock } from '../fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../fakes/memory-coordinator-log.ts'
import { TestTopics } from '../fakes/test-topics.ts'

const KINDS = {
  consumer: ScriptedConsumer,
  worker: ScriptedWorker,
  thread: ScriptedThread,
  classic: ScriptedClassic,
}

export class CoordinatorScript implements Stage {
  coordinator!: GroupCoordinator
  log = new MemoryCoordinatorLog()
  warnings: readonly string[] = []
  readonly clock = new ManualClock()
  readonly topics = new TestTopics()
  readonly members = new Map<string, ScriptedMember>()
  /** The memory for groups of the next coordinator. */
  memoryBytes = GROUP_SETTINGS.memoryBytes()
  #settings = { ...STREAMS_SETTINGS, initialRebalanceDelayMs: 0, policy: 'bidirectional' }
  #lines: string[] = []
  #shownRecords = 0
  #stateCalls: string[] = []
  #failsStateCalls = false

  say(line: string): void {
    this.#lines.push(line)
  }

  /** Runs some commands, and returns their output. */
  async run(...commands: string[]): Promise<string[]> {
    if (!this.coordinator) await this.#start()
    for (const command of commands) {
      const [verb, ...words] = command.split(' ') as [string, ...string[]]
      const options = Object.fromEntries(words.map(word => word.split('=')))
      await this.#carryOut(verb, words, options)
      await this.clock.advance(0)
    }
    return this.#lines.splice(0)
  }

  /** Returns the group as DescribeGroups v5 shows it. */
  async describe() {
    return (
      await this.coordinator.describe.classic(
        { groups: [GROUP_ID], includeAuthorizedOperations: false },
        { version: 5 },
      )
    ).groups[0]!
  }

  get group() {
    return this.coordinator.runtime.require(0).find(GROUP_ID)?.group
  }

  async #carryOut(verb: string, words: string[], options: Options): Promise<void> {
    const [first = '', second = ''] = words
    const member = this.members.get(first)
    if (verb in KINDS) {
      this.members.set(first, new KINDS[verb as keyof typeof KINDS](this, first, options))
      await this.members.get(first)!.beat('lost' in options ? { lost: '' } : {})
    } else if (verb === 'beat') {
      for (const word of words) await this.members.get(word)?.beat(options)
    } else if (verb === 'leave') await member!.leave(options)
    else if (verb === 'commit') await this.#commit(first, second, options)
    else if (verb === 'topic') this.topics.set(first, Number(second))
    else if (verb === 'set') this.#set(options)
    else if (verb === 'advance') await this.clock.advance(Number(first))
    else if (verb === 'failover') await this.#failOver(Number(options.compact ?? 0))
    else if (verb === 'describe') await this.#describe()
    else if (verb === 'records') this.#showRecords('quiet' in options)
    else if (verb === 'alter') await this.#alter(first, Number(second))
    else if (verb === 'states') this.#showStateCalls('fail' in options)
    else if (verb === 'delete') {
      const { results } = await this.coordinator.delete({ groupsNames: [GROUP_ID] })
      this.say(`delete: ${errorName(results[0]!.errorCode)}`)
    } else throw new Error(`unknown command ${verb}`)
  }

  #set(options: Options): void {
    for (const [name, text = ''] of Object.entries(options)) {
      const value = name === 'policy' ? text : name === 'rackAwareTags' ? [text] : Number(text)
      this.#settings = { ...this.#settings, [name]: value }
    }
  }

  async #start(): Promise<void> {
    const settings: Partial<GroupSettings> = {
      migrationPolicy: this.#settings.policy as GroupSettings['migrationPolicy'],
      consumerSettingsOf: () => this.#settings,
      shareSettingsOf: () => this.#settings,
      streamsSettingsOf: () => this.#settings,
      memoryBytes: () => this.memoryBytes,
    }
    const { clock, log, topics } = this
    const call = async ({ topicId, partition }: ShareKey, text: string) => {
      if (this.#failsStateCalls) throw new KafkaError('COORDINATOR_NOT_AVAILABLE')
      this.#stateCalls.push(`${topics.findTopicName(topicId)}${partition} ${text}`)
    }
    const shareCalls: ShareStateCalls = {
      initialize: (key, start) =>
        call(key, `begins at ${start.startOffset} in state epoch ${start.stateEpoch}`),
      delete: key => call(key, 'is deleted'),
    }
    // The members would get the same ids again from the same random numbers.
    const opened = await openCoordinator({
      clock,
      log,
      topics,
      settings,
      shareCalls,
      seed: log.endOffset + clock.mono(),
    })
    this.coordinator = opened.coordinator
    this.warnings = opened.warnings
  }

  /** Compaction keeps the last record of each key, and no tombstones. */
  async #failOver(share: number): Promise<void> {
    this.coordinator.close()
    const end = this.log.endOffset * share
    const { records, batches } = this.log
    const last = new Map(records.map(record => [record.key.toString('latin1'), record]))
    const gone = records.filter(
      one => one.offset < end && (!one.value || last.get(one.key.toString('latin1')) !== one),
    )
    const offsets = new Set(gone.map(({ offset }) => offset))
    for (const [i, batch] of batches.entries())
      batches[i] = batch.filter(({ offset }) => !offsets.has(offset))
    await this.#start()
  }

  async #commit(name: string, item: string, options: Options): Promise<void> {
    const member = this.members.get(name)
    const [{ topic, partitions }] = named([item]) as [ReturnType<typeof named>[number]]
    const generation = Number(options.epoch ?? member?.epoch ?? -1)
    const request = commitRequest(
      GROUP_ID,
      { [partitions[0]!]: 1 },
      { memberId: member?.id ?? '', generation, topic },
    )
    const version = Number(options.v ?? 9)
    const producer = { transactionalId: 'x', producerId: 1, producerEpoch: 0 }
    const topics = request.topics.map(one => ({ ...one, topicId: this.topics.findTopic(topic)!.topicId }))
    const response = await ('transactional' in options
      ? this.coordinator.commitInTransaction(
          { ...request, ...producer, topics },
          { version },
          () => undefined,
        )
      : this.coordinator.commitOffsets(request, { version }))
    this.say(`${name}: commit of ${item}: ${errorName(response.topics[0]!.partitions[0]!.errorCode)}`)
  }

  async #alter(item: string, startOffset: number): Promise<void> {
    const [{ topic: topicName, partitions }] = named([item]) as [ReturnType<typeof named>[number]]
    const start = {
      topicName,
      topicId: this.topics.findTopic(topicName)!.topicId,
      partition: partitions[0]!,
      startOffset,
    }
    await this.coordinator
      .shareOffsets(GROUP_ID, partition => serveAlterShareOffsets(partition, GROUP_ID, [start]))
      .catch(error => this.say(`alter: ${error.error}`))
  }

  #showStateCalls(failsFromNowOn: boolean): void {
    for (const call of this.#stateCalls.splice(0)) this.say(call)
    this.#failsStateCalls = failsFromNowOn
  }

  async #describe(): Promise<void> {
    const { group } = this
    if (!group) return this.say('no group')
    const members = (await this.describe()).members.map(({ memberId, memberAssignment }) => {
      const items = itemsOf(readClassicAssignment(memberAssignment)!.assignedPartitions)
      return `, ${memberId.replace(/-.*/, '')} [${items.sort().join(' ')}]`
    })
    this.say(`${group.type} group, ${group.state}, epoch ${group.generation}${members.join('')}`)
  }

  #showRecords(isQuiet: boolean): void {
    for (const batch of isQuiet ? [] : this.log.batches.slice(this.#shownRecords)) {
      const names = batch.flatMap(entry => {
        if (!('key' in entry)) return []
        const { type, key } = readRecordKey(groupRecords, entry.key)!
        const member = 'memberId' in key ? `(${key.memberId.replace(/-.*/, '')})` : ''
        return `${entry.value ? '' : '-'}${type.replace(/^(consumer|share|streams)Group/, '')}${member}`
      })
      this.say(`batch: ${names.join(' ')}`)
    }
    this.#shownRecords = this.log.batches.length
  }
}
