/** Signs login tokens without a cluster. Brokers that share `records` know each other's keys and logouts. */
import type { Clock } from '../../../src/base/clock.ts'
import type { LoginRecords } from '../../../src/security/login-records.ts'
import { SignedLogins } from '../../../src/security/signed-login.ts'
import { SeededRandom } from './seeded-random.ts'

export function signedLoginsOn(records: LoginRecords, clock: Pick<Clock, 'wall'>, nodeId = 1): SignedLogins {
  return new SignedLogins({
    nodeId,
    records,
    clock,
    random: new SeededRandom(nodeId),
    publish: async key => records.replayKeys(nodeId, records.withKey(nodeId, key)),
    revoke: async (account, logout) => records.replayLogouts(account, records.withLogout(account, logout)),
  })
}
