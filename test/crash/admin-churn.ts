/**
 * Sends administrative requests without a pause: creates and deletes topics, changes quotas, joins and leaves
 * groups, and commits offsets.
 *
 * `AdminChurn` records which changes the broker has acknowledged, and which it has refused. `check` then
 * verifies that the acknowledged changes are in effect, and that the refused changes are not.
 */

import {
  alterClientQuota,
  clientQuotas,
  commitOffset,
  committedOffset,
  createTopic,
  deleteTopic,
  joinGroup,
  leaveGroup,
  syncGroup,
  topicNames,
} from '../support/clients/requests.ts'
import { Connection } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep } from '../support/harness/process.ts'

const prefix = 'churn-'
const topicsMax = 4
const clientId = 'churned-client'
const quotaKey = 'producer_byte_rate'
const group = 'churned-group'
const pauseMs = 10

type Step =
  'CreateTopics' | 'DeleteTopics' | 'AlterClientQuotas' | 'OffsetCommit' | 'JoinGroup' | 'LeaveGroup'

export class AdminChurn {
  readonly #endpoint: Endpoint
  readonly #target: { topic: string; partition: number }
  /**
   * The expected state of each topic. The state is undefined if the last request for this topic got no
   * response.
   */
  readonly #topics = new Map<string, 'there' | 'absent' | undefined>()
  readonly #quota = { tried: 0, acknowledged: 0 }
  readonly #commit = { tried: 0, acknowledged: 0 }
  readonly #refusals = new Map<Step, Set<number>>()
  #number = 0
  #rounds = 0
  #isStopping = false
  #connection: Connection | undefined
  #running: Promise<void> | undefined

  /** `target` is the partition for which offsets are committed. It must exist. */
  constructor(endpoint: Endpoint, target: { topic: string; partition: number }) {
    this.#endpoint = endpoint
    this.#target = target
  }

  start(): void {
    this.#isStopping = false
    this.#running = this.#run()
  }

  /** Stops sending requests, and closes the connection. Requests in progress get no response. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#connection?.close()
    await this.#running
  }

  /**
   * The number of completed rounds. A round creates a topic, changes a quota, commits an offset, and joins
   * and leaves a group.
   */
  get rounds(): number {
    return this.#rounds
  }

  /** Returns the error codes that each kind of request has received since the last call of this method. */
  takeRefusals(): Map<Step, Set<number>> {
    const refusals = new Map(this.#refusals)
    this.#refusals.clear()
    return refusals
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) await this.#runConnection().catch(() => sleep(50))
  }

  async #runConnection(): Promise<void> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    this.#connection = connection
    try {
      while (!this.#isStopping) {
        await this.#round(connection)
        await sleep(pauseMs)
      }
    } finally {
      connection.close()
    }
  }

  async #round(connection: Connection): Promise<void> {
    const name = `${prefix}${this.#number++}`
    this.#topics.set(name, undefined)
    const created = await this.#step('CreateTopics', createTopic(connection, name, 1))
    this.#topics.set(name, created ? 'there' : 'absent')
    const there = [...this.#topics].filter(([, state]) => state === 'there')
    if (there.length > topicsMax) await this.#delete(connection, there[0]![0])

    const rate = ++this.#quota.tried + 1_000_000
    if (await this.#step('AlterClientQuotas', alterClientQuota(connection, clientId, quotaKey, rate)))
      this.#quota.acknowledged = this.#quota.tried

    const offset = ++this.#commit.tried
    if (await this.#step('OffsetCommit', commitOffset(connection, `${group}-offsets`, this.#target, offset)))
      this.#commit.acknowledged = offset
    await this.#joinAndLeave(connection, `${group}-${this.#number % 3}`)
    this.#rounds++
  }

  async #delete(connection: Connection, name: string): Promise<void> {
    this.#topics.set(name, undefined)
    const isGone = await this.#step('DeleteTopics', deleteTopic(connection, name))
    this.#topics.set(name, isGone ? 'absent' : 'there')
  }

  async #joinAndLeave(connection: Connection, name: string): Promise<void> {
    const { errorCode, ...membership } = await joinGroup(connection, name, '')
    if (!(await this.#step('JoinGroup', errorCode))) return
    if (!(await this.#step('JoinGroup', syncGroup(connection, name, membership)))) return
    await this.#step('LeaveGroup', leaveGroup(connection, name, membership.memberId))
  }

  async #step(step: Step, answer: number | Promise<number>): Promise<boolean> {
    const errorCode = await answer
    if (errorCode === 0) return true
    const codes = this.#refusals.get(step) ?? new Set()
    this.#refusals.set(step, codes.add(errorCode))
    return false
  }

  /**
   * Returns all differences between the broker's state and the changes that it has acknowledged or refused.
   * Must not be called while requests are in progress.
   */
  async check(): Promise<string[]> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    try {
      return [
        ...(await this.#checkTopics(connection)),
        ...(await this.#checkQuota(connection)),
        ...(await this.#checkCommit(connection)),
      ]
    } finally {
      connection.close()
    }
  }

  async #checkTopics(connection: Connection): Promise<string[]> {
    const found = new Set(await topicNames(connection))
    const problems: string[] = []
    for (const [name, state] of this.#topics) {
      if (state === undefined) this.#topics.set(name, found.has(name) ? 'there' : 'absent')
      else if (found.has(name) !== (state === 'there'))
        problems.push(`topic ${name} should be ${state}, and is ${found.has(name) ? 'there' : 'absent'}`)
    }
    return problems
  }

  async #checkQuota(connection: Connection): Promise<string[]> {
    const found = ((await clientQuotas(connection, clientId)).get(quotaKey) ?? 1_000_000) - 1_000_000
    const { acknowledged, tried } = this.#quota
    if (found >= acknowledged && found <= tried) return []
    return [`the quota is ${found}, acknowledged was ${acknowledged}, last tried ${tried}`]
  }

  async #checkCommit(connection: Connection): Promise<string[]> {
    for (let attempt = 0; ; attempt++) {
      const { errorCode, offset } = await committedOffset(connection, `${group}-offsets`, this.#target)
      if (errorCode !== 0 && attempt < 100) {
        await sleep(100)
        continue
      }
      const { acknowledged, tried } = this.#commit
      if (errorCode === 0 && Math.max(0, offset) >= acknowledged && offset <= tried) return []
      return [
        `OffsetFetch returns ${offset} (error ${errorCode}), acknowledged was ${acknowledged}, tried ${tried}`,
      ]
    }
  }
}
