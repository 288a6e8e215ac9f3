/** The first page: the state of the cluster at a glance. Without topics, it shows how to connect. */
import type { Output } from '../../data/api.ts'
import { type Query, useLive } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { href } from '../../data/view.ts'
import { formatBytes, formatCompact, formatCount, formatPartial, plural } from '../../parts/format.ts'
import { Card, Loaded, MeteredFigure, Page, Stats } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { GroupName, type GroupRow, lagColumns } from '../groups/columns.tsx'
import { Rate, sizeText, TopicName, type TopicRow } from '../topics/columns.tsx'
import { Traffic } from '../topics/traffic.tsx'
import { Brokers, Health, Verdict } from './brokers.tsx'
import { Connect } from './connect.tsx'

const ROWS = 5

export default function Overview() {
  const query = useLive('GET /overview', {}, 1_000)
  const groups = useLive('GET /groups', { sort: '-lag', limit: ROWS })
  const topics = useLive('GET /topics', { sort: '-in', limit: ROWS })
  const about = (
    <>
      Cluster <code>{session.value!.clusterId}</code>
    </>
  )
  return (
    <Page title="Overview" about={about} actions={query.data && !query.error && <Verdict {...query.data} />}>
      <Loaded query={query}>
        {cluster => (
          <>
            {cluster.topics === 0 ? (
              <Connect {...cluster} />
            ) : (
              <>
                <Figures {...cluster} groups={groups.data} />
                <Traffic />
              </>
            )}
            <div class="overview-brokers">
              <Brokers {...cluster} />
              <Health {...cluster} />
            </div>
            {cluster.topics > 0 && (
              <div class="columns">
                <BusiestTopics query={topics} />
                <SlowestGroups query={groups} />
              </div>
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Figures(cluster: Output<'GET /overview'> & { groups: Output<'GET /groups'> | undefined }) {
  const { brokers, controllerId, topics, partitions, groups, load, leaderless } = cluster
  const lag = groups?.rows[0]?.lag
  const answering = brokers.filter(({ silence }) => !silence).length
  const unheard = answering < brokers.length && 'some brokers are not responding'
  return (
    <Stats
      items={[
        {
          label: 'Brokers',
          value: answering < brokers.length ? `${answering} of ${brokers.length}` : answering,
          tone: answering < brokers.length ? 'bad' : undefined,
          note: controllerId < 0 ? 'no controller' : `broker ${controllerId} is the controller`,
        },
        { label: 'Topics', value: formatCount(topics), note: plural(partitions, 'partition') },
        {
          label: 'Groups',
          value: formatPartial(groups?.total, groups?.isIncomplete || Boolean(unheard)),
          note: groups?.isIncomplete
            ? 'some have no coordinator'
            : unheard || (groups && (lag ? `highest lag: ${formatCount(lag)}` : 'no lag')),
        },
        {
          label: 'Records',
          value: formatPartial(load.records, leaderless > 0 || Boolean(unheard), formatCompact),
          note:
            leaderless > 0
              ? 'some partitions have no leader'
              : unheard || `${formatBytes(load.bytes)} before replication`,
        },
      ]}
    />
  )
}

function BusiestTopics({ query }: { query: Query<Output<'GET /topics'>> }) {
  const most = Math.max(...(query.data?.rows ?? []).map(({ load }) => load.bytesIn))
  const columns: Column<TopicRow>[] = [
    { title: 'Topic', kind: 'wide', cell: row => <TopicName {...row} /> },
    {
      title: 'Written',
      kind: 'number',
      cell: ({ load }) => (
        <MeteredFigure value={load.bytesIn} max={most}>
          <Rate bytes={load.bytesIn} />
        </MeteredFigure>
      ),
    },
    { title: 'Size', kind: 'number', cell: sizeText },
  ]
  return (
    <Card title="Busiest topics" actions={<More href={href('topics', { sort: '-in' })}>All topics</More>}>
      <Loaded query={query}>
        {({ rows }) => <Table label="Busiest topics" rows={rows} columns={columns} keyOf={row => row.name} />}
      </Loaded>
    </Card>
  )
}

function SlowestGroups({ query }: { query: Query<Output<'GET /groups'>> }) {
  const columns: Column<GroupRow>[] = [
    { title: 'Group', kind: 'wide', cell: row => <GroupName {...row} /> },
    ...lagColumns(query.data?.rows ?? []),
  ]
  const title = 'Groups with the most lag'
  return (
    <Card title={title} actions={<More href={href('groups', { sort: '-lag' })}>All groups</More>}>
      <Loaded query={query}>
        {({ rows, isIncomplete, silent }) => {
          const why = isIncomplete
            ? 'Some groups currently have no coordinator.'
            : (silent[0]?.message ?? 'There are no groups to show.')
          const empty = <p class="muted">{why}</p>
          return <Table label={title} {...{ rows, columns, empty }} keyOf={row => row.name} />
        }}
      </Loaded>
    </Card>
  )
}

function More({ href, children }: { href: string; children: string }) {
  return (
    <a class="overview-more" href={href}>
      {children}
    </a>
  )
}
