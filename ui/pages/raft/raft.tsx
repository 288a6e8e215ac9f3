/** The page "Raft": one partition as each of its replicas sees it, its elections, and the list of all. */
import { useLive } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { formatCount, formatDuration, formatTime } from '../../parts/format.ts'
import { Badge, Card, Code, Loaded, Page } from '../../parts/layout.tsx'
import {
  bestReplicaOf,
  PartitionList,
  type PartitionName,
  type PartitionRow,
  titleOf,
  usePartitions,
} from '../../parts/partitions.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Lanes, useLogs } from './lanes.tsx'
import { Quorum } from './quorum.tsx'
import { causeOf, type Group, storyOf } from './story.ts'

const SAMPLE_MS = 250
const ELECTIONS_SHOWN = 8

const COLUMNS: Column<PartitionRow>[] = [
  { title: 'State', cell: row => <Health {...row} /> },
  { title: 'Replicas', cell: row => <Members {...row} /> },
  { title: 'Term', kind: 'number', cell: row => formatCount(bestReplicaOf(row)?.term) },
  { title: 'Committed', kind: 'number', cell: row => formatCount(bestReplicaOf(row)?.committedEnd) },
]

export default function Raft() {
  const { list, chosen } = usePartitions()
  return (
    <Page title="Raft" about="Watch the replicas of each partition elect a leader and replicate its log.">
      {chosen && <Partition key={titleOf(chosen)} name={chosen} />}
      <PartitionList list={list} chosen={chosen} columns={COLUMNS} />
    </Page>
  )
}

function Partition({ name }: { name: PartitionName }) {
  const query = useLive('GET /raft', name, SAMPLE_MS)
  const storage = (
    <a class="button" href={href('storage', name)}>
      Segments
    </a>
  )
  return (
    <>
      <Card title={titleOf(name)} actions={storage}>
        <Loaded query={query}>{group => <Picture group={group} />}</Loaded>
      </Card>
      {query.data && <Elections group={query.data} />}
    </>
  )
}

function Picture({ group }: { group: Group }) {
  const logs = useLogs(group)
  const { tone, headline, text } = storyOf(group)
  return (
    <>
      <p class={`raft-story ${tone}`} role="status">
        <strong>{headline}</strong> <span>{text}</span>
      </p>
      <div class="raft-picture">
        <Quorum group={group} isGrowing={logs.isGrowing} />
        <Lanes group={group} logs={logs} />
      </div>
    </>
  )
}

function Elections({ group: { elections, electionsSince, voters } }: { group: Group }) {
  if (voters.length === 1)
    return (
      <Card
        title="A single replica has no elections"
        about="To see one, start three brokers, create a topic with three replicas and stop its leader."
      >
        <Code>npx loggerhead start --nodes 3 --dev</Code>
      </Card>
    )
  const since =
    electionsSince !== null &&
    `Showing elections since ${formatTime(electionsSince)}. Durations start when a replica detects the ` +
      'loss of its leader.'
  return (
    <Card title="Recent elections" about={since}>
      <Table
        label="Elections"
        rows={elections.slice(0, ELECTIONS_SHOWN)}
        keyOf={({ term }) => term}
        columns={[
          { title: 'Time', cell: ({ at }) => formatTime(at) },
          { title: 'Term', kind: 'number', cell: ({ term }) => formatCount(term) },
          { title: 'Winner', cell: ({ leaderId }) => <strong>Broker {leaderId}</strong> },
          { title: 'Cause', kind: 'wide', cell: election => causeOf(election) },
          { title: 'Duration', kind: 'number', cell: ({ durationMs }) => formatDuration(durationMs) },
        ]}
        empty={<p class="muted">No recent elections. Stop the leader’s broker to trigger one.</p>}
      />
    </Card>
  )
}

function Health({ leaderId, voters, inSync }: PartitionRow) {
  if (leaderId === -1) return <Badge tone="bad">no leader</Badge>
  if (inSync.length >= voters.length) return <Badge tone="good">in sync</Badge>
  return (
    <Badge tone="warn">
      {inSync.length} of {voters.length} in sync
    </Badge>
  )
}

function Members({ replicas, leaderId, voters, inSync }: PartitionRow) {
  const lookOf = ({ nodeId, silence }: PartitionRow['replicas'][number]) => {
    if (silence === 'down' || silence === 'timeout') return ['bad silent', 'is not responding']
    if (nodeId === leaderId) return ['accent', 'is the leader']
    if (!voters.includes(nodeId)) return ['plain', 'is not a voter']
    return leaderId === -1 || inSync.includes(nodeId) ? ['plain', 'is a voter'] : ['warn', 'is out of sync']
  }
  return (
    <span class="raft-members">
      {replicas.map(answer => {
        const [kind, text] = lookOf(answer)
        const label = `Broker ${answer.nodeId} ${text}`
        return (
          <span key={answer.nodeId} class={kind} role="img" aria-label={label} title={label}>
            {answer.nodeId}
          </span>
        )
      })}
    </span>
  )
}
