/**
 * Declares scenarios that run against brokers with secured listeners. All scenarios of a suite share the
 * brokers. The results of Loggerhead and Apache Kafka must be equal, as in `support/scenario.ts`.
 */
import { afterAll, beforeAll, describe, test } from 'vitest'
import { CreateAcls } from '../../src/protocol/messages/create-acls.ts'
import { DescribeAcls } from '../../src/protocol/messages/describe-acls.ts'
import { SaslAuthenticate } from '../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/messages/sasl-handshake.ts'
import { type BrokerKind, brokerKinds } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'
import { Caller } from '../support/answers.ts'
import { compare, requireSuccess } from '../support/comparison.ts'
import { isLive } from '../support/peer-answers.ts'
import type { Scene } from '../support/scenario.ts'
import { opensslMissing } from './authority.ts'
import {
  createRealm,
  type Realm,
  removeRealm,
  type SecuredBroker,
  startSecuredBroker,
} from './secured-broker.ts'

/** Whether the long form of the suites was asked for. */
export const isLong = Boolean(process.env.COMPAT_LONG)

export interface SecuredScene extends Scene {
  readonly broker: SecuredBroker
  readonly realm: Realm
  /** Returns a connection on which a user has logged in. The caller must close it. */
  login(user: string): Promise<Caller>
}

type Play = (fixture: SecuredScene) => Promise<unknown>

/** Starts the brokers before the tests of a suite, and removes them after it. */
export function useSecuredBrokers(users?: readonly string[]): {
  brokers: readonly SecuredBroker[]
  realm(): Realm
} {
  const brokers: SecuredBroker[] = []
  let realm: Realm | undefined
  beforeAll(async () => {
    const created = await createRealm(users)
    realm = created
    const kinds: readonly BrokerKind[] = isLive ? brokerKinds : ['loggerhead']
    brokers.push(...(await Promise.all(kinds.map(kind => startSecuredBroker(kind, created)))))
  }, 300_000)
  afterAll(async () => {
    await Promise.all(brokers.map(broker => broker.remove()))
    if (realm) await removeRealm(realm)
  })
  return { brokers, realm: () => realm! }
}

/** Declares a suite. `users` can log in with PLAIN, besides `alice`, who is a super user. */
export function securedSuite(
  name: string,
  declare: (scenario: (title: string, play: Play) => void) => void,
  users?: readonly string[],
): void {
  if (opensslMissing) console.log(`SKIPPED ${name}: NOT TESTED HERE: ${opensslMissing}`)
  describe.skipIf(opensslMissing)(name, () => {
    const { brokers, realm } = useSecuredBrokers(users)
    declare((title, play) =>
      test(title, { timeout: 180_000 }, async () => {
        const outcomes = await Promise.allSettled(
          brokers.map(broker => play(sceneOf(broker, realm(), title))),
        )
        const byKind = new Map(outcomes.map((outcome, index) => [brokers[index]!.kind, outcome]))
        compare(name, title, requireSuccess(byKind))
      }),
    )
  })
}

function sceneOf(broker: SecuredBroker, realm: Realm, title: string): SecuredScene {
  const slug = title.toLowerCase().replace(/[^a-z0-9]+/g, '-')
  const { kind, host, port, bootstrap } = broker
  const name = (suffix?: string) => (suffix ? `${slug}-${suffix}` : slug)
  const login = async (user: string) => {
    const caller = new Caller({
      kind,
      host,
      port: Number(broker.address('SASL_PLAINTEXT').split(':')[1]),
      bootstrap,
    })
    await caller.ask(SaslHandshake, 1, { mechanism: 'PLAIN' })
    const authBytes = Buffer.from(`\0${user}\0${realm.passwords[user]}`)
    const answer = await caller.ask(SaslAuthenticate, 1, { authBytes })
    if (answer?.errorCode !== 0) throw new Error(`${user} cannot log in: ${answer?.errorMessage}`)
    return caller
  }
  return { kind, host, port, bootstrap, name, broker, realm, login }
}

export interface Binding {
  resourceType: number
  resourceName: string
  resourcePatternType: number
  principal: string
  host: string
  operation: number
  permissionType: number
}

/** Creates access rules, and waits until the broker knows them. Apache Kafka responds before that. */
export async function addRules(caller: Caller, creations: readonly Binding[]): Promise<void> {
  const answer = await caller.ask(CreateAcls, 3, { creations })
  const codes = new Set((answer!.results as { errorCode: number }[]).map(({ errorCode }) => errorCode))
  if (codes.size !== 1 || !codes.has(0)) throw new Error(`CreateAcls answered ${[...codes]}`)
  const names = new Set(creations.map(({ resourceName }) => resourceName))
  for (const resourceNameFilter of names) {
    const wanted = creations.filter(({ resourceName }) => resourceName === resourceNameFilter).length
    const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 }
    const filter = { ...any, resourceNameFilter, principalFilter: null, hostFilter: null }
    await until(`rules for ${resourceNameFilter}`, async () => {
      const found = (await caller.ask(DescribeAcls, 3, filter))!.resources as { acls: unknown[] }[]
      return found.reduce((sum, { acls }) => sum + acls.length, 0) >= wanted
    })
  }
}
