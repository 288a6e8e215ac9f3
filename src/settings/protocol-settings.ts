/**
 * Kafka's broker settings for consumer groups (KIP-848), share groups (KIP-932) and streams groups
 * (KIP-1071). Most are the default or a bound of a setting that one group can have (`group-settings`).
 */
import { HEARTBEAT_SETTINGS, STREAMS_SETTINGS } from '../coordinator/groups/group-settings.ts'
import { int, list, string } from './setting.ts'
import { shareSettings } from './share-settings.ts'

/** Returns the settings that all types have, under the names of one. */
function commonSettingsOf<Type extends string>(type: Type) {
  const bound = (word: string, name: string) => `${word} ${type}.${name} that a group can set.`
  const settings = {
    'assignment.interval.ms': int(HEARTBEAT_SETTINGS.assignmentIntervalMs, {
      kafka: 1_000,
      min: 0,
      dynamic: true,
      doc:
        `Minimum interval between assignments in a ${type} group. In addition, a group spends at most a ` +
        'tenth of its time on computing assignments.',
    }),
    'heartbeat.interval.ms': int(HEARTBEAT_SETTINGS.heartbeatIntervalMs, {
      kafka: 5_000,
      min: 1,
      doc:
        `Heartbeat interval for members of a ${type} group. It drops to 100 ms while the group is ` +
        'changing.',
    }),
    'max.assignment.interval.ms': int(15_000, { min: 0, doc: bound('Longest', 'assignment.interval.ms') }),
    'max.heartbeat.interval.ms': int(15_000, { min: 1, doc: bound('Longest', 'heartbeat.interval.ms') }),
    'max.session.timeout.ms': int(60_000, { min: 1, doc: bound('Longest', 'session.timeout.ms') }),
    'max.size': int(HEARTBEAT_SETTINGS.sizeMax, {
      kafka: 2_147_483_647,
      min: 1,
      doc: `Maximum number of members in a ${type} group.`,
    }),
    'min.assignment.interval.ms': int(0, { min: 0, doc: bound('Shortest', 'assignment.interval.ms') }),
    'min.heartbeat.interval.ms': int(100, {
      kafka: 5_000,
      min: 1,
      doc: bound('Shortest', 'heartbeat.interval.ms'),
    }),
    'min.session.timeout.ms': int(1_000, {
      kafka: 45_000,
      min: 1,
      doc: bound('Shortest', 'session.timeout.ms'),
    }),
    'session.timeout.ms': int(HEARTBEAT_SETTINGS.sessionTimeoutMs, {
      min: 1,
      doc: `Time without a heartbeat after which a member of a ${type} group is removed.`,
    }),
  }
  const entries = Object.entries(settings).map(([name, setting]) => [`group.${type}.${name}`, setting])
  return Object.fromEntries(entries) as {
    [Name in keyof typeof settings as `group.${Type}.${Name}`]: (typeof settings)[Name]
  }
}

export const protocolSettings = {
  ...commonSettingsOf('consumer'),
  ...commonSettingsOf('share'),
  ...shareSettings,
  ...commonSettingsOf('streams'),
  'group.consumer.assignors': list('uniform,range', {
    oneOf: ['uniform', 'range'],
    doc: 'Assignors that consumers can select with group.remote.assignor. The first is the default.',
  }),
  'group.consumer.migration.policy': string('bidirectional', {
    oneOf: ['DISABLED', 'DOWNGRADE', 'UPGRADE', 'BIDIRECTIONAL'],
    ignoreCase: true,
    doc: 'Directions in which a non-empty group may migrate between the classic and consumer protocols.',
  }),
  'group.coordinator.rebalance.protocols': list('classic,consumer,streams', {
    oneOf: ['consumer', 'classic', 'share', 'streams'],
    doc: 'Group protocols that clients can use. Classic groups and share groups are always enabled.',
  }),
  'group.streams.initial.rebalance.delay.ms': int(STREAMS_SETTINGS.initialRebalanceDelayMs, {
    min: 0,
    doc: 'How long an empty streams group waits for more members before it assigns tasks.',
  }),
  'group.streams.max.standby.replicas': int(2, {
    min: 0,
    doc: 'Largest streams.num.standby.replicas that a group can set.',
  }),
  'group.streams.num.standby.replicas': int(0, {
    min: 0,
    doc: 'Number of standby replicas of each stateful task.',
  }),
  'group.streams.rack.aware.assignment.tags': list('', {
    doc: 'Client tags, such as a zone, across which the replicas of a task are spread.',
  }),
}
