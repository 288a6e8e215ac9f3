/** The page Schemas: the subjects that the user may see. The broker filters and pages them. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href, setParameters, useView } from '../../data/view.ts'
import { formatCount, formatTime, plural } from '../../parts/format.ts'
import { Badge, Card, Empty, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { RegisterButton } from './register.tsx'
import { FORMATS, SettingsButton, StaleNotice, wordOf } from './settings.tsx'

type Row = Output<'GET /subjects'>['rows'][number]

const COLUMNS: Column<Row>[] = [
  {
    title: 'Subject',
    kind: 'wide',
    cell: ({ name, summary }) => (
      <>
        <a href={href('subject', { name })}>{name}</a>{' '}
        {summary && summary.mode.value !== 'READWRITE' && (
          <Badge tone="warn">{wordOf(summary.mode.value)}</Badge>
        )}
      </>
    ),
  },
  { title: 'Format', cell: ({ summary }) => summary && <Badge>{FORMATS[summary.schemaType]}</Badge> },
  {
    title: 'Compatibility',
    cell: ({ summary }) =>
      summary && (
        <span class={summary.level.isInherited ? 'muted' : undefined}>{wordOf(summary.level.value)}</span>
      ),
  },
  { title: 'Versions', kind: 'number', cell: ({ summary }) => formatCount(summary?.versions) },
  { title: 'Latest ID', kind: 'number', cell: ({ summary }) => summary?.id },
  { title: 'Registered', kind: 'number', cell: ({ summary }) => formatTime(summary?.registeredAt) },
]

export default function Subjects() {
  const listing = useListing()
  const deleted = useView().parameters.deleted === 'true'
  const query = useLive('GET /subjects', { ...listing, deleted }, 5_000)
  const { data } = query
  const toggle = () => setParameters({ deleted: deleted ? '' : true, skip: '' })
  return (
    <Page
      title="Schemas"
      about="A subject holds the versions of one schema. The registry rejects incompatible versions."
      actions={
        data && (
          <>
            <SettingsButton subject="" settings={data.settings} />
            <RegisterButton />
          </>
        )
      }
    >
      <Loaded query={query}>
        {({ rows, total, settings, isCurrent }) => (
          <>
            {!isCurrent && <StaleNotice />}
            <Card
              title={plural(total, deleted ? 'deleted subject' : 'subject')}
              about={`Default compatibility: ${wordOf(settings.level.value).toLowerCase()}`}
              actions={
                <>
                  <Filter label="Filter subjects" />
                  <button type="button" aria-pressed={deleted} onClick={toggle}>
                    Deleted
                  </button>
                </>
              }
            >
              <Table
                label="Subjects"
                rows={rows}
                columns={COLUMNS}
                keyOf={({ name }) => name}
                empty={<NoSubjects isFiltered={deleted || listing.filter !== ''} />}
              />
              <Pager total={total} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function NoSubjects({ isFiltered }: { isFiltered: boolean }) {
  if (isFiltered) return <Empty icon="search" title="No matching subjects" />
  return (
    <Empty icon="schemas" title="No schemas yet">
      <p>
        Serializers register their Avro, Protobuf or JSON schemas here when they first send a record. Values
        in the topic <code>orders</code> use the subject <code>orders-value</code>. You can see a subject if
        you have DESCRIBE on its topic.
      </p>
    </Empty>
  )
}
