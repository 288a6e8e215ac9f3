/** The way by which snapshots of the cluster reach the push subscriptions, which belong to a service. */
import type { ClusterSnapshot } from './format/cluster-snapshot.ts'

export interface SnapshotParticipant {
  /**
   * Returns those of all brokers, or undefined if there never were any. Rejects if an owner cannot be asked.
   */
  save(withSecrets: boolean): Promise<Pick<ClusterSnapshot, 'subscriptions' | 'leftOut'> | undefined>
  /**
   * Creates a subscription from the JSON of a `SavedSubscription`. It acts as its saved user, so the caller
   * must be an administrator. Resolves with a sentence about the outcome, or rejects with a `KafkaError`.
   */
  restore(json: string): Promise<string>
}
