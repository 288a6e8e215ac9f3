/** The parts that only a node with others needs. A broker that is alone does not load them. */
export { DiskHealthMonitor } from './leadership/disk-health-monitor.ts'
export { LeaderCounts } from './leadership/leader-counts.ts'
export { PreferredLeaders } from './leadership/preferred-leaders.ts'
export { ReplicationThrottle } from './leadership/replication-throttle.ts'
export { Quorum } from './membership/quorum.ts'
export { isLostIn, LostReplicas } from './repair/lost-replicas.ts'
