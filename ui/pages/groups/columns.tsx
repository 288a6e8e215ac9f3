/** A list of groups and its cells, which the overview and the page of a topic show too. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import type { Query } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { formatCount, formatDuration, formatPartial } from '../../parts/format.ts'
import { Badge, Loaded, MeteredFigure, type Tone } from '../../parts/layout.tsx'
import { type Column, Pager, Table } from '../../parts/table.tsx'

export type GroupRow = Output<'GET /groups'>['rows'][number]

export function GroupName({ name }: { name: string }) {
  return (
    <a class="clip" href={href('group', { name })}>
      {name}
    </a>
  )
}

/** Returns a state such as `PreparingRebalance` in words, and its colour. */
export function stateOf({ state }: { state: string }): { text: string; tone: Tone } {
  const tone = state === 'Stable' ? 'good' : state === 'Empty' ? 'plain' : 'warn'
  return { text: state.replace(/\B[A-Z]/g, letter => ` ${letter.toLowerCase()}`), tone }
}

export function lagText({ lag, isPartial }: { lag: number | null; isPartial?: boolean }): string {
  return formatPartial(lag, isPartial)
}

export function timeLagText({ lag, lagMs }: Pick<GroupRow, 'lag' | 'lagMs'>): string {
  return formatDuration(lag ? lagMs : null)
}

/** Returns the columns for the lag in records and in time. Their bars compare these rows. */
export function lagColumns<Row extends Pick<GroupRow, 'lag' | 'lagMs'>>(
  rows: readonly Row[],
  sort?: string,
): Column<Row>[] {
  const most = Math.max(...rows.map(({ lag }) => lag ?? 0))
  const cell = (row: Row) => (
    <MeteredFigure value={row.lag ?? 0} max={most} tone="warn">
      {lagText(row)}
    </MeteredFigure>
  )
  return [
    { title: 'Lag', kind: 'number', sort, cell },
    { title: 'Time lag', kind: 'number', cell: timeLagText },
  ]
}

/** The children are shown in place of an empty list. `without` is the title of a column. */
export function GroupList(props: {
  query: Query<Output<'GET /groups'>>
  without?: string
  children: ComponentChildren
}) {
  const { query, without, children } = props
  const all: Column<GroupRow>[] = [
    { title: 'Group', kind: without ? 'wide' : undefined, sort: 'name', cell: row => <GroupName {...row} /> },
    {
      title: 'State',
      sort: 'state',
      cell: row => <Badge tone={stateOf(row).tone}>{stateOf(row).text}</Badge>,
    },
    { title: 'Type', isMinor: true, sort: 'type', cell: row => row.type },
    { title: 'Topics', kind: 'wide', isMinor: true, cell: row => <Topics {...row} /> },
    {
      title: 'Members',
      kind: 'number',
      isMinor: true,
      sort: 'members',
      cell: row => formatCount(row.members),
    },
    ...lagColumns(query.data?.rows ?? [], 'lag'),
  ]
  const columns = all.filter(({ title }) => title !== without)
  return (
    <Loaded query={query}>
      {({ rows, total }) => (
        <>
          <Table label="Groups" rows={rows} columns={columns} keyOf={row => row.name} empty={children} />
          <Pager total={total} />
        </>
      )}
    </Loaded>
  )
}

function Topics({ topics, topicCount }: GroupRow) {
  const more = topicCount > topics.length ? ` and ${formatCount(topicCount - topics.length)} more` : ''
  return <span class="muted">{topics.join(', ') + more || '–'}</span>
}
