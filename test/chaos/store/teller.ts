/**
 * Moves money between accounts without end. Each transfer is a transaction over two keys, which are often in
 * different regions. The teller notes the sum of all accounts whenever it reads them. An account without a
 * key has nothing, and debts are allowed, so that sum must always be 0.
 */

import { procedures } from '../../../src/cli/kv/etcd-client.ts'
import { CompareResult, CompareTarget } from '../../../src/kv/messages.ts'
import { StoreConnection } from '../../support/clients/store-connection.ts'
import { type Draw, drawFrom } from '../../support/harness/draw.ts'
import { sleep } from '../../support/harness/process.ts'
import type { StoreHistory } from './store-history.ts'

/** The names of the keys, after the prefix of the round. */
export const accounts = ['account-1', 'account-2', 'account-3', 'account-4']
const pauseMs = 50

export interface TellerOptions {
  readonly endpoints: readonly string[]
  readonly seed: number
  readonly prefix: string
  readonly history: StoreHistory
}

export class Teller {
  readonly #history: StoreHistory
  readonly #keys: readonly Buffer[]
  readonly #connection: StoreConnection
  readonly #draw: Draw
  #isStopping = false
  #running: Promise<void> | undefined

  constructor({ endpoints, seed, prefix, history }: TellerOptions) {
    this.#history = history
    this.#keys = accounts.map(name => Buffer.from(prefix + name))
    this.#connection = new StoreConnection(endpoints, seed)
    this.#draw = drawFrom(seed)
  }

  start(): void {
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
    this.#connection.renew()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#transfer().catch(error => this.#history.refusals.push(`a teller: ${error}`))
      await sleep(this.#draw(2 * pauseMs))
    }
  }

  async #transfer(): Promise<void> {
    const all = { key: this.#keys[0]!, rangeEnd: Buffer.from(`${this.#keys.at(-1)}\0`) }
    const read = await this.#connection.attempt(client => client.call(procedures.range, all))
    if (!read) return
    const sum = read.kvs.reduce((total, { value }) => total + Number(String(value)), 0)
    this.#history.audits.push({ revision: read.header!.revision, sum })
    const left = [...this.#keys]
    const amount = 1 + this.#draw(100)
    const sides = [-amount, amount].map(change => {
      const key = left.splice(this.#draw(left.length), 1)[0]!
      const { value = 0, modRevision = 0 } = read.kvs.find(found => key.equals(found.key)) ?? {}
      return {
        compare: { key, result: CompareResult.EQUAL, target: CompareTarget.MOD, modRevision },
        put: { key, value: Buffer.from(`${Number(String(value)) + change}`) },
      }
    })
    const request = { compare: sides.map(side => side.compare), success: sides.map(({ put }) => ({ put })) }
    await this.#connection.attempt(client => client.call(procedures.transact, request))
  }
}
