/**
 * Runs the commands of a transcript on a share partition, with a log and a stored state of its own.
 *
 *     log 0-4 5-9 10x              appends batches; one with `x` is void, and offsets may be missing
 *     remove 5-9                   removes a batch, as compaction does
 *     set deliveryLimit=3          changes settings; 1 and 0 are true and false
 *     fetch a 7 [exact] [others]   lets member a acquire records
 *     accept a 0-2 5               also release, reject, renew and gap
 *     close a, advance 1000, archive 3
 *     save                         stores the changes, and shows them as OFFSETS:STATE#COUNT
 *     failover                     restores the stored state
 *     show                         shows the ranges in memory
 */
import type { AcknowledgeType } from '../../../src/coordinator/delivery/acknowledgements.ts'
import {
  type DeliverySettings,
  type LogBatch,
  SharePartition,
} from '../../../src/coordinator/delivery/share-partition.ts'
import {
  DeliveryState,
  mergeStateBatches,
  type StateBatches,
} from '../../../src/coordinator/delivery/state-batches.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'

const SETTINGS: DeliverySettings = {
  lockMs: 1_000,
  deliveryLimit: 5,
  retriesForever: false,
  window: 100,
  roundsUp: true,
  backoffMs: 0,
  backoffMsMax: 60_000,
  allowsRenewals: true,
  hasDeadLetters: false,
}
const STATE_NAMES = new Map<number, string>(
  Object.entries(DeliveryState).map(([name, state]) => [state, name.toLowerCase()]),
)

export class DeliveryScript {
  readonly group = {
    settings: SETTINGS,
    counts: {
      gap: 0,
      accept: 0,
      release: 0,
      reject: 0,
      renew: 0,
      delivered: 0,
      expired: 0,
      exhausted: 0,
      deleted: 0,
    },
  }
  log: LogBatch[] = []
  stored: StateBatches = { startOffset: 0, deliveryCompleteCount: 0, stateBatches: [] }
  now = 0
  core = new SharePartition(this.stored, this.group, 0)

  run(command: string): string[] {
    const [verb, ...words] = command.split(' ') as [string, ...string[]]
    try {
      const output = this.#carryOut(verb, words)
      return output === undefined ? [] : [output]
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      return [`${command}: ${error.error}`]
    }
  }

  fetch(memberId: string, records: number, isExact: boolean, hasOthers = false) {
    const { nextOffset, nextSuspect } = this.core
    const takesSuspect = !hasOthers && nextSuspect < nextOffset
    const from = takesSuspect ? nextSuspect : nextOffset
    const batches = this.log.filter(({ last }) => last >= from)
    if (batches.length === 0) return []
    const read = { from, to: batches.at(-1)!.last + 1, batches }
    const selection = this.core.select(read, { records, isExact, hasOthers, takesSuspect })
    this.core.lock(selection, memberId, this.now)
    return selection.acquired
  }

  advance(ms: number): void {
    this.now += ms
    if (this.core.wakeAt <= this.now) this.core.tick(this.now)
  }

  save(): StateBatches {
    const update = this.core.takeUpdate()
    const stateBatches = mergeStateBatches(
      [...this.stored.stateBatches, ...update.stateBatches],
      update.startOffset,
    )
    this.stored = { ...update, stateBatches }
    this.core.onDurable(update, this.now)
    return update
  }

  failOver(): void {
    this.core = new SharePartition(this.stored, this.group, this.now)
  }

  #carryOut(verb: string, words: string[]): string | undefined {
    const [first = '', second = ''] = words
    if (verb === 'fetch') {
      const acquired = this.fetch(first, Number(second), words.includes('exact'), words.includes('others'))
      const parts = acquired.map(one => `${textOf(one.firstOffset, one.lastOffset)}#${one.deliveryCount}`)
      return `${first} gets ${parts.join(' ') || 'nothing'}`
    }
    if (verb === 'save') {
      const { startOffset, deliveryCompleteCount, stateBatches } = this.save()
      const parts = stateBatches.map(
        one =>
          ` ${textOf(one.firstOffset, one.lastOffset)}:${STATE_NAMES.get(one.deliveryState)}#${one.deliveryCount}`,
      )
      return `stores start ${startOffset}, ${deliveryCompleteCount} finished above it${parts.join('')}`
    }
    if (verb === 'show') {
      const { start, all } = this.core.ranges
      const parts = all.map(({ first, last, status }) =>
        `, ${textOf(first, last)} ${status.state} ${status.label}`.trimEnd(),
      )
      return `start ${start}${parts.join('')}`
    }
    this.#change(verb, words)
    return undefined
  }

  #change(verb: string, words: string[]): void {
    const [first = ''] = words
    if (verb === 'log')
      this.log.push(...words.map(word => ({ ...offsetsOf(word), isVoid: word.endsWith('x') })))
    else if (verb === 'remove') this.log = this.log.filter(batch => batch.first !== offsetsOf(first).first)
    else if (verb === 'set') {
      const changes = words.map(word => word.split('=')).map(([name, value]) => [name, Number(value)])
      this.group.settings = { ...this.group.settings, ...Object.fromEntries(changes) }
    } else if (verb === 'close') this.core.releaseAll(first, this.now)
    else if (verb === 'advance') this.advance(Number(first))
    else if (verb === 'archive') this.core.archive(offsetsOf(first).first, offsetsOf(first).last)
    else if (verb === 'failover') this.failOver()
    else if (verb in this.group.counts) {
      const acknowledgements = words
        .slice(1)
        .map(word => ({ ...offsetsOf(word), type: verb as AcknowledgeType }))
      this.core.acknowledge(first, acknowledgements, this.now)
    } else throw new Error(`unknown command ${verb}`)
  }
}

function offsetsOf(word: string): { first: number; last: number } {
  const [first, last = first] = word.match(/\d+/g)!.map(Number)
  return { first: first!, last: last! }
}

function textOf(first: number, last: number): string {
  return first === last ? `${first}` : `${first}-${last}`
}
