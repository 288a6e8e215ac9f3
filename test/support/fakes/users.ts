/** The users of a broker, for tests without one. */
import type { Clock } from '../../../src/base/clock.ts'
import { Users } from '../../../src/broker/authentication/users.ts'
import type { MetadataImage } from '../../../src/cluster/metadata/metadata-image.ts'
import type { Config } from '../../../src/settings/load.ts'
import { ManualClock } from './manual-clock.ts'
import { SeededRandom } from './seeded-random.ts'

export function usersOf(
  config: Config,
  { credentials }: MetadataImage,
  clock: Clock = new ManualClock(),
): Users {
  return new Users({
    config,
    settings: config,
    credentials,
    clusterId: 'test',
    clock,
    random: new SeededRandom(1),
  })
}

/** Returns an OAuth token for a broker with `loggerhead.oauthbearer.unsigned.enable`. */
export function unsignedJwt(user: string, expiresAtSeconds = 2 ** 32): string {
  const parts = [{ alg: 'none' }, { sub: user, iat: 1, exp: expiresAtSeconds }]
  return parts.map(part => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`).join('')
}
