/** The parts of a broker that its key-value store uses. */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { LoginOrigin } from '../../security/password-authenticator.ts'
import type { SignedLogins } from '../../security/signed-login.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import type { Config } from '../../settings/load.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import type { DiskSpaceMonitor } from '../../storage/directory/disk-space-monitor.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'

export interface KvNodeOptions {
  config: Config
  agreement: SettingsAgreement
  cluster: Cluster
  internalTopics: InternalTopics
  directories: readonly LogDirectory[]
  clock: Clock
  tasks: BackgroundTasks
  random: Random
  logger: Logger
  limitHits: LimitHits
  space: DiskSpaceMonitor
  users: ClusterUsers
  signedLogins: SignedLogins
}

/** The users of the cluster, and what the Kafka listeners demand of a client. The store demands no less. */
export interface ClusterUsers {
  /** `version` changes whenever the policy does. */
  readonly admissionPolicy: { needsLogin: boolean; isProtected: boolean; version: number }
  admitsAnonymous(host: string): boolean
  userOfCertificate(client: { subject: string | undefined; host: string; port: string }): string | undefined
  storedAccountOf(user: string, host: string): { readonly isAdmitted: boolean } | undefined
  /** Returns undefined for a wrong password. Throws a `TooManyLoginsError` after too many guesses. */
  checkPassword(
    login: { user: string; password: string },
    origin: LoginOrigin,
    among: 'stored users',
  ): Promise<object | undefined>
}
