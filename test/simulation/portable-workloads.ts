/**
 * Connects the workloads of `test/workloads` to a simulated cluster. They also run against real processes, so
 * they know neither the simulation nor its steps.
 */

import { pause } from '../../src/base/clock.ts'
import { ConnectionError } from '../../src/client/connection-error.ts'
import { fetchShareOffsets } from '../../src/client/share/share-offsets.ts'
import { SCHEMAS_TOPIC, SHARE_STATE_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { stateTopic } from '../../src/services/bus/topics.ts'
import { committedRecordsOf } from '../support/checkers/replica-contents.ts'
import { SINK_IP } from '../support/fakes/memory-sink.ts'
import { checkEvents } from '../workloads/events/checker.ts'
import { countsOf as countEvents } from '../workloads/events/history.ts'
import { EVENT_PARTITIONS, EventWorkload } from '../workloads/events/workload.ts'
import { RecordChecker } from '../workloads/records/checker.ts'
import { ClassicGroup } from '../workloads/records/classic-group.ts'
import { HeartbeatGroup } from '../workloads/records/heartbeat-group.ts'
import { entryOf } from '../workloads/records/values.ts'
import { GROUP_TOPICS, PARTITIONS, RECORD_TOPICS, RecordWorkload } from '../workloads/records/workload.ts'
import { checkSchemas } from '../workloads/schemas/checker.ts'
import { countsOf as countSchemas } from '../workloads/schemas/history.ts'
import { RegistryClient } from '../workloads/schemas/registry-client.ts'
import { SchemaWorkload } from '../workloads/schemas/workload.ts'
import { partitionsOf } from '../workloads/topics.ts'
import { checkWorkers } from '../workloads/workers/checker.ts'
import { countsOf as countJobs } from '../workloads/workers/history.ts'
import { WorkerWorkload } from '../workloads/workers/workload.ts'
import { busAddressOf, nameOf, storeAddressOf } from './cluster-nodes.ts'
import { FOUNDERS } from './fault-plan.ts'
import { withRegistry } from './registry-environment.ts'
import type { Scene, Workload } from './workload.ts'

/** Time in which the workers must have finished all jobs. */
const DRAIN_MS = 15_000
/** Time in which all events must have arrived. A circuit breaker may wait for a minute. */
const EVENTS_MS = 90_000
/** Each look at the events reads all of their logs. */
const AUDIT_MS = 500
const PUSH_STATE_PARTITIONS = 6

export function recordsOn(fixture: Scene): Workload {
  const { clients, nodes } = fixture
  const checker = new RecordChecker(fixture.fail)
  // Pinned seeds depend on this source of random numbers, and on the order in which the clients start.
  const records = new RecordWorkload({ ...fixture, random: clients.random }, checker)
  return {
    get counts() {
      return { ...records.counts, ...clients.counts }
    },
    async run() {
      await Promise.all([
        records.run(FOUNDERS.map(nameOf)),
        clients.changeTopics('x'),
        clients.changeTopics('y'),
        records.trim(),
        clients.move(),
      ])
      records.stop()
    },
    settle: () => records.settle(),
    atBackup: () => records.atBackup(),
    async check() {
      for (const { broker } of nodes.all)
        for (const topic of RECORD_TOPICS.keys())
          for (const replica of broker!.context.cluster.partitions.ofTopic(topic)) {
            const log = (await committedRecordsOf(replica)).map(entryOf)
            const start = replica.logStartOffset // retention may have moved it during the read
            checker.partition({ topic, partition: replica.index }).checkLog(
              log.filter(({ offset }) => offset >= start),
              start,
            )
          }
      clients.checkTopics(nodes)
      await records.checkCommitted(await fixture.connect('group'))
    },
  }
}

export function classicGroupOn(fixture: Scene): Workload {
  return new ClassicGroup(fixture, new RecordChecker(fixture.fail), {
    group: 'members',
    partitions: GROUP_TOPICS.flatMap(topic => partitionsOf(topic, PARTITIONS)),
    members: ['a', 'b', 'c'],
    sessionTimeoutMs: 1_500,
    rebalanceTimeoutMs: 3_000,
    lifeMsMax: 5_000,
    onError(error) {
      // A paused coordinator may answer nothing for longer than a member waits.
      if (!(error instanceof ConnectionError)) fixture.fail(`a member of the group: ${error.stack}`)
    },
  })
}

export function heartbeatGroupOn(fixture: Scene): Workload {
  return new HeartbeatGroup(fixture, new RecordChecker(fixture.fail))
}

export function workersOn(fixture: Scene): Workload {
  const workers = new WorkerWorkload(fixture, 'jobs')
  const { history, topic, letterTopic } = workers
  return {
    get counts() {
      return countJobs(history)
    },
    moved: { [topic]: PARTITIONS, [letterTopic]: PARTITIONS, [SHARE_STATE_TOPIC]: PARTITIONS },
    settleMs: DRAIN_MS,
    start: () => workers.start(),
    settle: () => workers.settle(),
    findUnsettled: () => workers.findUnsettled(),
    stop: () => workers.stop(),
    check: () => workers.readLogs().then(() => judge(fixture, checkWorkers(history))),
    atBackup() {
      const [deliveries, starts] = [[...history.deliveries], [...history.starts]]
      return async () => {
        await workers.readLogs({ hasLetters: false }) // their topic may be younger than the backup
        const lost = deliveries.find(({ value }) => !history.jobs.some(job => job.value === value))
        if (lost) fixture.fail(`the backup lacks ${lost.value}`)
        const client = await fixture.connect('restored share group')
        await fixture.until(DRAIN_MS, async () => {
          const found = await fetchShareOffsets(client, workers.group)
          const startOf = (index: number) => found.find(one => one.partition === index)?.offset ?? -1
          const later = starts.find(({ partition, offset }) => offset > startOf(partition))
          return later && `the share group has gone back from ${later.offset} in partition ${later.partition}`
        })
      }
    },
  }
}

export function schemasOn(fixture: Scene): Workload {
  const stage = withRegistry(fixture, fixture.nodes, fixture.simulation.network.host('registry-clients'))
  const schemas = new SchemaWorkload(stage, 'checked')
  const { history } = schemas
  return {
    get counts() {
      return countSchemas(history)
    },
    moved: { [schemas.topic]: 1, [SCHEMAS_TOPIC]: 1 },
    start: () => schemas.start(),
    stop: () => schemas.stop(),
    check: () => schemas.audit().then(() => judge(fixture, checkSchemas(history))),
    atBackup: () => async backup => {
      const registry = new RegistryClient(stage, history)
      const goesOn = () => pause(fixture.clock, 200).then(() => true)
      for (const subject of new Set(history.calls.map(({ subject }) => subject))) {
        await registry.insist(subject, { kind: 'list' }, goesOn)
        Object.assign(history.calls.at(-1)!, backup)
      }
      judge(fixture, checkSchemas(history))
    },
  }
}

export function eventsOn(fixture: Scene): Workload {
  const network = fixture.simulation.network.host(SINK_IP)
  const ports = () =>
    fixture.nodes.all.map(({ id }) => ({ events: busAddressOf(id), kv: storeAddressOf(id) }))
  const events = new EventWorkload({ ...fixture, network, host: SINK_IP, ports }, 'orders')
  const { history } = events
  return {
    get counts() {
      return countEvents(history)
    },
    moved: { [events.topic]: EVENT_PARTITIONS, [stateTopic.name]: PUSH_STATE_PARTITIONS },
    leavesProducer: true,
    settleMs: EVENTS_MS,
    start: () => events.start(),
    settle: () => events.settle(),
    async findUnsettled() {
      const reason = await events.findUnsettled()
      if (reason) await pause(fixture.clock, AUDIT_MS)
      return reason
    },
    stop: () => events.stop(),
    check: () => events.readLogs().then(() => judge(fixture, checkEvents(history))),
    atBackup() {
      const published = history.publishes.filter(({ place }) => place)
      return async () => {
        await events.readLogs()
        const lost = published.find(({ event }) => !history.log.some(one => one.event === event))
        if (lost) fixture.fail(`the backup lacks event ${lost.event}`)
      }
    },
  }
}

function judge({ fail }: Scene, verdict: Record<string, string[]>): void {
  const violations = Object.values(verdict).flat()
  if (violations.length > 0) fail(violations.join('\n'))
}
