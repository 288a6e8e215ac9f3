import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import { KafkaError } from '../protocol/errors.ts'
import { type Idempotency, peerMethod } from '../protocol/peer-method.ts'
import { LeaderRouter, type LeaderRouterOptions } from './leader-router.ts'
import { openFrame } from './links/peer-frame.ts'
import { Peers } from './links/peers.ts'

const PARTITION = { topicId: Buffer.alloc(16, 1).toString('base64url'), index: 0 }
const method = peerMethod<void, string>('sample.apply')

/** Three brokers on direct links. Broker 1 has no replica, and calls. */
class Brokers {
  readonly clock = new ManualClock()
  readonly routers = new Map<number, LeaderRouter>()
  /** The brokers on which the handler has run. */
  readonly applied: number[] = []
  readonly #peers = new Map<number, Peers>()
  leaderId = 2
  /** The leader according to broker 1. */
  claimedId = 2
  losesNextFrame = false
  /** What happens after each run of the handler, before it responds. */
  afterApplying: (() => void)[] = []

  constructor() {
    for (const nodeId of [1, 2, 3]) this.#start(nodeId)
  }

  elect(nodeId: number): void {
    this.leaderId = nodeId
    this.claimedId = nodeId
  }

  async call(idempotency: Idempotency): Promise<string> {
    const result = this.routers
      .get(1)!
      .call(PARTITION, { ...method, idempotency }, undefined, { timeoutMs: 100, searchMs: 300 })
      .catch(({ error, outcome }) => `${error} ${outcome}`)
    for (let ms = 0; ms < 500; ms += 20) await this.clock.advance(20)
    return `${await result}, ran on [${this.applied}]`
  }

  #start(nodeId: number): void {
    const { clock } = this
    const send = (receiver: number, parts: readonly Buffer[]) => {
      if (this.losesNextFrame) this.losesNextFrame = false
      else this.#peers.get(receiver)!.receive(nodeId, openFrame(Buffer.concat(parts).subarray(4)))
      return true
    }
    const metadata = { controllerId: () => -1, replayedEnd: () => 0, async whenReplayed() {} }
    const peers = new Peers(nodeId, metadata, {
      send,
      clock,
      random: new SeededRandom(nodeId),
      loadOf: () => undefined,
      pool: new BufferPool(),
    })
    const router = new LeaderRouter({
      nodeId,
      peers,
      clock,
      metadata: { findTopicById: () => ({ name: 't', partitions: [{ incarnation: 0 }] }) },
      partitions: {
        findById: () => (nodeId === 1 ? undefined : { replica: { isServing: nodeId === this.leaderId } }),
      },
      claims: { of: () => (this.claimedId < 0 ? undefined : { nodeId: this.claimedId, incarnation: 0 }) },
    } as unknown as LeaderRouterOptions)
    router.handle(method, () => {
      this.applied.push(nodeId)
      this.afterApplying.shift()?.()
      return 'ok'
    })
    this.#peers.set(nodeId, peers)
    this.routers.set(nodeId, router)
  }
}

/** Lets the next handler fail after it has run, and then another broker lead. */
function failAfterApplying(brokers: Brokers, error: KafkaError['error'], successor = 3): void {
  brokers.afterApplying.push(() => {
    brokers.elect(successor)
    throw new KafkaError(error)
  })
}

const NO_LEADER = 'LEADER_NOT_AVAILABLE not-applied'
const UNKNOWN = 'REQUEST_TIMED_OUT unknown'

interface Case {
  readonly fault: string
  arrange(brokers: Brokers): void
  /** The result for a plain write. Each of the next two is the same as the one before, unless it is given. */
  readonly write: string
  readonly idempotent?: string
  readonly read?: string
}

const CASES: Case[] = [
  { fault: 'no leader', arrange: brokers => brokers.elect(-1), write: `${NO_LEADER}, ran on []` },
  {
    fault: 'an election',
    arrange(brokers) {
      brokers.elect(-1)
      brokers.clock.after(200, () => brokers.elect(3))
    },
    write: 'ok, ran on [3]',
  },
  {
    fault: 'a stop during an election',
    arrange(brokers) {
      brokers.elect(-1)
      brokers.clock.after(100, () => brokers.routers.get(1)!.close())
      brokers.clock.after(200, () => brokers.elect(3))
    },
    write: `${NO_LEADER}, ran on []`,
  },
  {
    fault: 'a lost request',
    arrange: brokers => (brokers.losesNextFrame = true),
    write: `${UNKNOWN}, ran on []`,
    idempotent: 'ok, ran on [2]',
  },
  {
    fault: 'a lost response',
    arrange: brokers => brokers.afterApplying.push(() => (brokers.losesNextFrame = true)),
    write: `${UNKNOWN}, ran on [2]`,
    idempotent: 'ok, ran on [2,2]',
  },
  {
    fault: 'a change of the leader before the request',
    arrange(brokers) {
      brokers.leaderId = 3
      brokers.clock.after(200, () => brokers.elect(3))
    },
    write: 'ok, ran on [3]',
  },
  ...(['NOT_LEADER_OR_FOLLOWER', 'NOT_COORDINATOR', 'NOT_CONTROLLER'] as const).map(
    (error): Case => ({
      fault: `${error} after the change`,
      arrange: brokers => failAfterApplying(brokers, error),
      write: `${error} unknown, ran on [2]`,
      idempotent: 'ok, ran on [2,3]',
    }),
  ),
  {
    fault: 'a handler that finds no leader',
    arrange: brokers => failAfterApplying(brokers, 'LEADER_NOT_AVAILABLE'),
    write: `${UNKNOWN}, ran on [2]`,
    idempotent: 'ok, ran on [2,3]',
  },
  {
    fault: 'a timeout, and then no leader',
    arrange: brokers => failAfterApplying(brokers, 'REQUEST_TIMED_OUT', -1),
    write: `${UNKNOWN}, ran on [2]`,
    read: `${NO_LEADER}, ran on [2]`,
  },
  {
    fault: 'a timeout, and then too few replicas',
    arrange(brokers) {
      failAfterApplying(brokers, 'REQUEST_TIMED_OUT')
      failAfterApplying(brokers, 'NOT_ENOUGH_REPLICAS')
    },
    write: `${UNKNOWN}, ran on [2]`,
    idempotent: `${UNKNOWN}, ran on [2,3]`,
    read: 'NOT_ENOUGH_REPLICAS unknown, ran on [2,3]',
  },
  {
    fault: 'an error that will not pass',
    arrange: brokers => failAfterApplying(brokers, 'INVALID_REQUEST'),
    write: 'INVALID_REQUEST unknown, ran on [2]',
  },
]

test.each(CASES)(
  'with $fault, a call is repeated only if that is safe',
  async ({ arrange, write, idempotent = write, read = idempotent }) => {
    const results = (['none', 'idempotent', 'read-only'] as const).map(idempotency => {
      const brokers = new Brokers()
      arrange(brokers)
      return brokers.call(idempotency)
    })
    expect(await Promise.all(results)).toEqual([write, idempotent, read])
  },
)
