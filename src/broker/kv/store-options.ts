/** The parts of a broker that its key-value store uses. */

import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { SignedLogins } from '../../security/signed-login.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { DiskSpace } from '../disk-space.ts'
import type { InternalTopics } from '../internal-topics/internal-topics.ts'
import type { Users } from '../logins/users.ts'
import type { LimitHits } from '../requests/limit-hits.ts'
import type { SettingsAgreement } from '../settings/agreement.ts'
import type { Config } from '../settings/load.ts'

export interface KeyValueStoreOptions {
  config: Config
  agreement: SettingsAgreement
  cluster: Cluster
  internalTopics: InternalTopics
  directories: readonly LogDirectory[]
  clock: Clock
  random: Random
  logger: Logger
  limitHits: LimitHits
  space: DiskSpace
  users: Users
  signedLogins: SignedLogins
}
