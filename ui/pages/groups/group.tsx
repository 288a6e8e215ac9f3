/** One group: its lag over time and in each partition, its members with their assignments, and its settings. */
import { change, type Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href, navigate, useView } from '../../data/view.ts'
import { Chart } from '../../parts/chart.tsx'
import { ConfigTable } from '../../parts/configs.tsx'
import { formatCompact, formatCount, plural } from '../../parts/format.ts'
import { DialogButton, toast } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, Empty, Loaded, Page, Stats, Tabs } from '../../parts/layout.tsx'
import { type Column, Pager, Table, TwoLines, useListing } from '../../parts/table.tsx'
import { lagColumns, lagText, stateOf, timeLagText } from './columns.tsx'
import { MembersWarning, ResetOffsets } from './reset.tsx'

type Described = Output<'GET /group'>
type PartitionRow = Described['partitions']['rows'][number]
type MemberRow = Described['members']['rows'][number]

export default function Group() {
  const { name = '' } = useView().parameters
  const { skip, limit } = useListing()
  const query = useLive('GET /group', { name, skip, limit })
  const actions = query.data && (
    <>
      <a class="button" href={href('rebalances', { group: name })}>
        <Icon name="rebalances" /> Rebalances
      </a>
      <ResetOffsets name={name} {...query.data} />
      <DeleteGroup name={name} {...query.data} />
    </>
  )
  const title = name.length > 200 ? `${name.slice(0, 200)}…` : name
  return (
    <Page title={title} parent={{ title: 'Groups', href: href('groups') }} actions={actions}>
      <Loaded query={query}>
        {group => (
          <>
            <Figures {...group} />
            <LagChart name={name} />
            <Tabs
              tabs={{
                partitions: { title: 'Partitions', show: () => <Partitions {...group} /> },
                members: { title: 'Members', show: () => <Members {...group} /> },
                // The members of a classic group bring their own settings.
                ...(group.type !== 'classic' && {
                  settings: { title: 'Settings', show: () => <ConfigTable type="group" name={name} /> },
                }),
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Figures(group: Described) {
  const { type, assignor, coordinator, size, topics } = group
  const { text, tone } = stateOf(group)
  return (
    <Stats
      items={[
        { label: 'State', value: text, tone, note: `${type} group on broker ${coordinator}` },
        { label: 'Members', value: formatCount(size), note: size > 0 && assignor && `assignor: ${assignor}` },
        { label: 'Lag', value: lagText(group), note: `records in ${plural(topics.length, 'topic')}` },
        { label: 'Time lag', value: timeLagText(group), note: 'age of the oldest unread record' },
      ]}
    />
  )
}

function LagChart({ name }: { name: string }) {
  const { data } = useLive('GET /group/lag', { name }, 2_500)
  const note =
    data?.isOverLimit &&
    'Lag history is not recorded for this group: its coordinator has reached the history limit.'
  return (
    <Card>
      <Chart
        label="Consumer lag"
        series={['Records']}
        points={data?.points ?? []}
        format={formatCompact}
        note={note}
      />
    </Card>
  )
}

function Partitions({ type, isPartial, partitions: { rows, total } }: Described) {
  const owner: Column<PartitionRow> = {
    title: 'Member',
    kind: 'wide',
    isMinor: true,
    cell: ({ owner }) => <span class={owner === undefined ? 'muted' : 'clip'}>{owner ?? 'none'}</span>,
  }
  const columns: Column<PartitionRow>[] = [
    {
      title: 'Topic',
      cell: ({ topic }) => <a href={href('topic', { name: topic })}>{topic}</a>,
    },
    { title: 'Partition', kind: type === 'share' ? 'wide' : undefined, cell: row => row.partition },
    ...(type === 'share' ? [] : [owner]),
    {
      title: type === 'share' ? 'Start offset' : 'Committed',
      kind: 'number',
      cell: ({ topic, partition, offset }) =>
        offset === null ? (
          '–'
        ) : (
          <a href={href('records', { topic, partition, from: offset })}>{formatCount(offset)}</a>
        ),
    },
    { title: 'End offset', kind: 'number', isMinor: true, cell: row => formatCount(row.end) },
    ...lagColumns(rows),
  ]
  const empty = isPartial ? (
    <Empty icon="topics" title="The group’s offsets are unavailable">
      Its coordinator did not return them. Check <a href={href('')}>the overview</a> for the cause.
    </Empty>
  ) : (
    <Empty icon="topics" title="No offsets to show">
      Offsets appear once a member is assigned partitions that you are authorized to see.
    </Empty>
  )
  return (
    <Card>
      <Table
        label="Partitions"
        {...{ rows, columns, empty }}
        keyOf={row => `${row.topic} ${row.partition}`}
      />
      <Pager total={total} />
    </Card>
  )
}

function Members({ members: { rows, total } }: Described) {
  const columns: Column<MemberRow>[] = [
    {
      title: 'Client',
      cell: ({ clientId, instanceId, memberId }) => (
        <TwoLines second={instanceId ?? memberId}>{clientId}</TwoLines>
      ),
    },
    { title: 'Host', cell: row => row.host },
    { title: 'Assignment', kind: 'wide', cell: row => <Assignment {...row} /> },
    { title: 'Lag', kind: 'number', cell: row => formatCount(row.lag) },
  ]
  const empty = (
    <Empty icon="groups" title="The group has no members">
      Its offsets are kept, so consumers will resume where they left off.
    </Empty>
  )
  return (
    <Card>
      <Table label="Members" {...{ rows, columns, empty }} keyOf={row => row.memberId} />
      <Pager total={total} />
    </Card>
  )
}

function Assignment({ assigned, hiddenCount, isMoving, tasks }: MemberRow) {
  return (
    <div class="groups-assignment">
      {assigned.map(([topic, partitions]) => (
        <span key={topic} class="row">
          {topic}
          {partitions.map((partition, at) => (
            <Badge key={at} tone="accent">
              {partition}
            </Badge>
          ))}
        </span>
      ))}
      {assigned.length === 0 && <span class="muted">no partitions</span>}
      {hiddenCount > 0 && <span class="muted">and {formatCount(hiddenCount)} more</span>}
      {tasks && (
        <span class="muted">
          {plural(tasks.active, 'active task')}, {formatCount(tasks.standby)} on standby
        </span>
      )}
      {isMoving && <Badge tone="warn">reassigning</Badge>}
    </div>
  )
}

function DeleteGroup({ name, size }: Described & { name: string }) {
  return (
    <DialogButton
      label="Delete group"
      icon="trash"
      title="Delete the group"
      submit="Delete"
      // A field of one line takes no line feed, and nobody types thousands of characters.
      confirm={/^[^\t\n]{1,200}$/.test(name) ? name : 'delete'}
      onSubmit={async () => {
        await change('DELETE /group', { name })
        toast('Group deleted.')
        navigate('groups')
      }}
    >
      <p class="muted">
        This deletes the group’s committed offsets. Consumers that later use the same group ID start as a new
        group.
      </p>
      <MembersWarning size={size} />
    </DialogButton>
  )
}
