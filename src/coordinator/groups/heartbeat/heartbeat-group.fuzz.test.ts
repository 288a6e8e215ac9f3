/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { ScriptedMember } from '../../../../test/support/clients/scripted-members.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { CoordinatorScript } from '../../../../test/support/harness/coordinator-script.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import { pick, type Random } from '../../../base/random.ts'
import { groupRecords, readRecordKey } from '../../../protocol/internal/coordinator-records.ts'
import type { LoggedRecord } from '../../../protocol/logged-entry.ts'

const RUNS = byEffort({ quick: 3, ci: 20, long: 3_000 })
const NAMES = ['a', 'b', 'c', 'd']

/** The ways in which a member can start. */
const STARTS = {
  'consumers and classic members': (name: string) => [
    `consumer ${name} topics=t,u`,
    `consumer ${name} topics=t,u assignor=range`,
    `consumer ${name} regex=[tu] lost`,
    `consumer ${name} topics=t instance=${name}`,
    `classic ${name} topics=t,u`,
    `classic ${name} topics=t,u cooperative`,
    `classic ${name} topics=t,u cooperative`,
  ],
  threads: (name: string) => [
    `thread ${name} topics=t process=p`,
    `thread ${name} topics=t process=q lost`,
    `thread ${name} topics=t instance=${name}`,
  ],
}

test.each(Object.entries(STARTS))(
  '%s never share an item, through lost responses, failovers and compaction',
  (kind, startsOf) =>
    forEachSeed(RUNS, async seed => {
      const run = new Run(new SeededRandom(seed), startsOf, kind === 'threads')
      try {
        await run.play()
      } catch (error) {
        throw new Error(`${(error as Error).message}\n${run.history.slice(-60).join('\n')}`, { cause: error })
      } finally {
        run.script.coordinator.close()
      }
    }),
)

class Run {
  readonly script = new CoordinatorScript()
  readonly history: string[] = []
  readonly #random: Random
  readonly #startsOf: (name: string) => string[]
  readonly #isStreams: boolean
  #lives = 0
  #isCompacted = false

  constructor(random: Random, startsOf: (name: string) => string[], isStreams: boolean) {
    this.#random = random
    this.#startsOf = startsOf
    this.#isStreams = isStreams
  }

  async play(): Promise<void> {
    const isSlow = this.#random.below(2) === 0
    const count = isSlow ? 70 : 4
    await this.#do(`topic t ${count}`, 'topic u 1', `topic changelog ${count}`, 'set standbyReplicas=1')
    // In half of the runs, a target takes several slices, and members come and go meanwhile.
    this.script.clock.msPerReading = isSlow ? 2 : 0
    for (let step = 0; step < 120; step++) await this.#step()
    this.script.clock.msPerReading = 0
    await this.#start('z', 0)
    // The sessions of all members that have vanished end during these rounds.
    for (let round = 0; round < 14; round++)
      await this.#do(`beat ${[...this.script.members.keys()].join(' ')}`, 'advance 8000')
    const { group, members, topics, log } = this.script
    expect([group?.state, group?.size]).toEqual(['Stable', members.size])
    const owned = [...members.values()].flatMap(member => member.owned).filter(item => !item.startsWith('s'))
    expect(owned.length).toBe(count + (this.#isStreams ? 0 : topics.findTopic('u')!.partitions))
    expect(this.script.warnings).toEqual([])
    if (!this.#isCompacted) requireKafkasOrder(log.records)
    // A new coordinator counts the memory from scratch, so nothing of the past may be left in the sum.
    await this.#do('advance 400000')
    const { usedBytes } = this.script.coordinator.memory
    await this.#do('failover')
    expect(this.script.coordinator.memory.usedBytes).toBe(usedBytes)
  }

  async #step(): Promise<void> {
    const { members, topics } = this.script
    const name = pick(this.#random, NAMES)
    const live = [...members.keys()].find(one => one.startsWith(name))
    const roll = this.#random.below(100)
    if (!live) return roll < 40 ? this.#start(name) : undefined
    if (roll < 65) return this.#do(`beat ${live}${pick(this.#random, ['', '', '', ' slow', ' lost'])}`)
    if (roll < 78) {
      const isStatic = members.get(live)!.options.instance && roll % 2 === 0
      if (roll < 75) await this.#do(`leave ${live}${isStatic ? ' static' : ''}`)
      members.get(live)!.stop()
      members.delete(live)
    } else if (roll < 88) await this.#do(`advance ${pick(this.#random, [1, 1, 500, 9_000])}`)
    else if (roll < 91) await this.#do(`topic u ${topics.findTopic('u')!.partitions + 1}`)
    else if (roll < 94) await this.#do(`set assignmentIntervalMs=${pick(this.#random, [0, 400])}`)
    else await this.#failOver()
  }

  #start(name: string, way?: number): Promise<void> {
    const life = `${name}${++this.#lives}`
    const starts = this.#startsOf(life)
    return this.#do(
      starts[way ?? this.#random.below(starts.length)]!.replace(`instance=${life}`, `instance=${name}`),
    )
  }

  /** A new coordinator must have the same members, with the same assignments. */
  async #failOver(): Promise<void> {
    const share = pick(this.#random, [0, 0, 0, 0, 0.3, 0.7, 1])
    this.#isCompacted ||= share > 0
    const membersOf = async () =>
      new Map((await this.script.describe()).members.map(one => [one.memberId, one]))
    const [before, isClassic] = [await membersOf(), this.script.group?.type === 'classic']
    await this.#do(`failover compact=${share}`)
    if (!isClassic) expect(await membersOf()).toEqual(before)
  }

  async #do(...commands: string[]): Promise<void> {
    for (const command of commands)
      this.history.push(command, ...(await this.script.run(command)).map(line => `  ${line}`))
    const ids = new Set((await this.script.describe()).members.map(({ memberId }) => memberId))
    const claims = [...this.script.members.values()].filter(({ id }) => ids.has(id)).flatMap(claimsOf)
    expect(claims.filter((claim, i) => claims.indexOf(claim) < i)).toEqual([])
  }
}

/** Returns what no other member may have: an item, or for a task also its state in the member's process. */
function claimsOf({ id, owned, options }: ScriptedMember): string[] {
  const tasks = owned.filter(item => item.includes('_'))
  const states = tasks.map(task => `${task.slice(1)} in ${options.process ?? id}`)
  return [...owned.filter(item => !item.startsWith('s')), ...new Set(states)]
}

/** Kafka refuses to load a log in which a tombstone comes before those of the records that depend on it. */
function requireKafkasOrder(records: readonly LoggedRecord[]): void {
  const present = new Set<string>()
  const before: Record<string, RegExp> = {
    MemberMetadata: /^(CurrentMemberAssignment|TargetAssignmentMember) MEMBER$/,
    TargetAssignmentMetadata: /^TargetAssignmentMember /,
    Metadata: /^(MemberMetadata|TargetAssignmentMetadata|RegularExpression) /,
  }
  for (const record of records) {
    const { type, key } = readRecordKey(groupRecords, record.key)!
    const name = type.replace(/^(consumer|streams)Group/, '')
    const id = 'memberId' in key ? key.memberId : ''
    if (record.value) present.add(`${name} ${id}`)
    else {
      present.delete(`${name} ${id}`)
      const pattern = before[name] && new RegExp(before[name].source.replace('MEMBER', id))
      expect([...present].filter(one => pattern?.test(one))).toEqual([])
    }
    if (present.has('groupMetadata ')) expect([...present]).toEqual(['groupMetadata '])
  }
}
