/** The list of topics, and the dialog that creates one. */
import { change } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { navigate, setParameters, useView } from '../../data/view.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Card, Empty, Loaded, Page } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { Rate, recordsText, sizeText, TopicName, type TopicRow } from './columns.tsx'

const COLUMNS: Column<TopicRow>[] = [
  { title: 'Topic', kind: 'wide', sort: 'name', cell: row => <TopicName {...row} /> },
  { title: 'Partitions', kind: 'number', sort: 'partitions', cell: row => formatCount(row.partitions) },
  { title: 'Replicas', kind: 'number', cell: row => row.replicas },
  { title: 'Records', kind: 'number', sort: 'records', cell: recordsText },
  { title: 'Size', kind: 'number', sort: 'size', cell: sizeText },
  { title: 'Written', kind: 'number', sort: 'in', cell: ({ load }) => <Rate bytes={load.bytesIn} /> },
  { title: 'Read', kind: 'number', sort: 'out', cell: ({ load }) => <Rate bytes={load.bytesOut} /> },
]

export default function Topics() {
  const { sort, internal } = useView().parameters
  const listing = useListing()
  const query = useLive('GET /topics', { ...listing, sort, internal: internal === 'true' })
  const controls = (
    <>
      <label class="topics-switch">
        <input
          type="checkbox"
          checked={internal === 'true'}
          onChange={event => setParameters({ internal: event.currentTarget.checked || '', skip: '' })}
        />{' '}
        Internal topics
      </label>
      <Filter label="Filter topics" />
    </>
  )
  const empty = listing.filter ? (
    <Empty icon="search" title="No matching topics" />
  ) : (
    <Empty icon="topics" title="No topics yet">
      A topic is a named log of records. Create one here, or produce a record to it.
    </Empty>
  )
  return (
    <Page title="Topics" about="Topics with their size and throughput." actions={<CreateTopic />}>
      <SilentBrokers silent={query.data?.silent ?? []} />
      <Card title={query.data ? plural(query.data.total, 'topic') : 'Topics'} actions={controls}>
        <Loaded query={query}>
          {({ rows, total }) => (
            <>
              <Table label="Topics" rows={rows} columns={COLUMNS} keyOf={row => row.name} empty={empty} />
              <Pager total={total} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

function CreateTopic() {
  return (
    <DialogButton
      label="Create topic"
      icon="plus"
      kind="primary"
      title="Create a topic"
      submit="Create"
      onSubmit={create}
    >
      <Field label="Name" hint="Letters, digits, dots, underscores and hyphens.">
        <input name="name" required maxLength={249} autocomplete="off" />
      </Field>
      <div class="fields">
        <Field label="Partitions">
          <input name="partitions" type="number" min={1} placeholder="Default" />
        </Field>
        <Field label="Replicas">
          <input name="replicas" type="number" min={1} placeholder="Default" />
        </Field>
      </div>
      <Field label="Settings" hint="One per line. You can change them later.">
        <textarea name="configs" rows={3} placeholder={'cleanup.policy=compact\nretention.ms=86400000'} />
      </Field>
    </DialogButton>
  )
}

async function create(values: Values): Promise<void> {
  const name = values('name').trim()
  const lines = values('configs')
    .split('\n')
    .filter(line => line.trim() !== '')
  const configs = lines.map(line => {
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(line) ?? []
    if (name === undefined || value === undefined)
      throw new Error(`Invalid setting ${line}: expected name=value.`)
    return { name: name.trim(), value: value.trim() }
  })
  const [partitions, replicas] = ['partitions', 'replicas'].map(field => Number(values(field)) || undefined)
  await change('POST /topics', { name, partitions, replicas, configs })
  toast(`Topic ${name} created.`)
  navigate('topic', { name })
}
