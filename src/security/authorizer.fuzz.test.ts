/**
 * Compares the authorizer with a simple model while random rules are added and removed. An authorizer that
 * forgets a rule when another one is removed would be found here (CVE-2024-27309).
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../test/support/harness/effort.ts'
import { seed } from '../../test/support/harness/seeds.ts'
import { silentLogger } from '../base/logger.ts'
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from './acl.ts'
import { Acls } from './acls.ts'
import { Authorizer, type Principal } from './authorizer.ts'

const SEQUENCES = byEffort({ quick: 1_000, ci: 5_000, long: 100_000 })
const CHANGES = 12
const { READ, WRITE, DESCRIBE, ALL } = AclOperation

/** Decides by reading all rules, one after another. */
function isAllowed(rules: readonly Acl[], client: Principal, operation: number, name: string): boolean {
  const isFor = (acl: Acl) =>
    acl.patternType === PatternType.PREFIXED
      ? name.startsWith(acl.resourceName)
      : acl.resourceName === '*' || acl.resourceName === name
  const applying = rules.filter(
    acl =>
      isFor(acl) &&
      (acl.principal === 'User:*' || acl.principal === `User:${client.user}`) &&
      (acl.host === '*' || acl.host === client.host),
  )
  const denies = ({ permission, operation: own }: Acl) =>
    permission === AclPermission.DENY && (own === ALL || own === operation)
  const allows = ({ permission, operation: own }: Acl) =>
    permission === AclPermission.ALLOW &&
    (own === ALL || own === operation || (operation === DESCRIBE && (own === READ || own === WRITE)))
  return !applying.some(denies) && applying.some(allows)
}

test(`removing a rule never affects another one (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  const oneOf = <T>(...choices: readonly T[]) => choices[random.below(choices.length)]!
  for (let sequence = 0; sequence < SEQUENCES; sequence++) {
    const acls = new Acls()
    const authorizer = new Authorizer(
      acls,
      { superUsers: new Set(), allowsWithoutRules: false },
      silentLogger,
    )
    let rules: Acl[] = []
    for (let change = 0; change < CHANGES; change++) {
      if (rules.length > 0 && random.below(5) < 2) {
        const removed = oneOf(...rules)
        rules = rules.filter(other => other !== removed)
        acls.replay({ ...removed }, true)
      } else {
        const patternType = oneOf(PatternType.LITERAL, PatternType.PREFIXED)
        const added: Acl = {
          resourceType: ResourceType.TOPIC,
          resourceName: patternType === PatternType.LITERAL ? oneOf('*', 'a', 'ab') : oneOf('a', 'ab', 'abc'),
          patternType,
          principal: oneOf('User:*', 'User:ann', 'User:bob'),
          host: oneOf('*', '*', '10.0.0.1'),
          operation: oneOf(READ, WRITE, DESCRIBE, ALL),
          permission: oneOf(AclPermission.ALLOW, AclPermission.ALLOW, AclPermission.DENY),
        }
        const isKnown = rules.some(other => JSON.stringify(other) === JSON.stringify(added))
        if (!isKnown) rules.push(added)
        acls.replay(added, false)
      }
      const client = { user: oneOf('ann', 'bob', 'carl'), host: oneOf('10.0.0.1', '10.0.0.2') }
      const operation = oneOf(READ, WRITE, DESCRIBE)
      const name = oneOf('a', 'ab', 'abc', 'abcd', 'b')
      const answer = authorizer.allows(client, operation, ResourceType.TOPIC, name)
      if (answer !== isAllowed(rules, client, operation, name))
        expect.fail(`${JSON.stringify({ client, operation, name, rules })} gets ${answer}`)
      const { reason } = authorizer.explain({ ...client, operation, resourceType: ResourceType.TOPIC, name })
      if (answer !== (reason === 'allow'))
        expect.fail(`${JSON.stringify({ client, operation, name, rules })} has the reason ${reason}`)
    }
    if (acls.count !== rules.length) expect.fail(`${acls.count} rules instead of ${rules.length}`)
  }
})
