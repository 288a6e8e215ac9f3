/**
 * Holds the parts of the event bus on one broker. A part is created when it is first needed, so a broker pays
 * only for the features that its clients use.
 */
import type { HealthCheck } from '../../../base/health-check.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { limitText } from '../../api/limit-text.ts'
import type { ServiceHost } from '../../service.ts'
import type { settings } from '../settings.ts'

export type BusHost = ServiceHost<typeof settings>

/** A part needs none of these methods. `Service` says when each is called. */
export type BusComponent = object & {
  health?(): readonly HealthCheck[]
  reset?(): Promise<void> | void
  close?(): Promise<void> | void
}

export class Bus {
  readonly host: BusHost
  readonly #parts = new Map<unknown, BusComponent>()
  readonly #stop = new AbortController()

  constructor(host: BusHost) {
    this.host = host
  }

  /** Aborted when the broker stops. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /** Returns this broker's only instance of a class. */
  part<Instance extends BusComponent>(of: new (bus: Bus) => Instance): Instance {
    let part = this.#parts.get(of) as Instance | undefined
    if (!part) {
      // Nobody would close a part that is created after the stop.
      if (this.signal.aborted) throw new KafkaError('BROKER_NOT_AVAILABLE', 'the broker is shutting down')
      part = new of(this)
      this.#parts.set(of, part)
    }
    return part
  }

  health(): HealthCheck[] {
    return [...this.#parts.values()].flatMap(part => part.health?.() ?? [])
  }

  async reset(): Promise<void> {
    await Promise.all([...this.#parts.values()].map(part => part.reset?.()))
  }

  async close(): Promise<void> {
    this.#stop.abort()
    await Promise.all([...this.#parts.values()].map(part => part.close?.()))
  }
}

type Limit = keyof typeof settings & `${string}.${'max' | 'bytes'}`

/** Counts that a client has reached a limit, and returns the sentence for its refusal. */
export function reportLimit(host: BusHost, setting: Limit, problem: string, remedy: string): string {
  host.recordLimitHit(setting)
  return limitText(problem, setting, host.settings.value(setting), remedy)
}

/** Lends a client with the rights of a principal. */
export async function withPrincipalClient<Result>(
  host: BusHost,
  principal: Principal,
  use: (client: KafkaClient) => Promise<Result>,
): Promise<Result> {
  const client = await host.topics.client(principal)
  return use(client).finally(() => client.close())
}
