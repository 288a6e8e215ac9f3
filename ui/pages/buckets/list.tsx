/** The list of buckets. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { formatBytes, plural } from '../../parts/format.ts'
import { Card, Empty, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'

const COLUMNS: Column<Output<'GET /buckets'>['rows'][number]>[] = [
  {
    title: 'Bucket',
    cell: ({ name }) => (
      <a class="clip" href={href('bucket', { name })}>
        {name}
      </a>
    ),
  },
  { title: 'Versioning', isMinor: true, cell: ({ summary }) => summary?.configuration?.versioning ?? '–' },
  {
    title: 'Notification topics',
    kind: 'wide',
    isMinor: true,
    cell: ({ summary }) => summary?.configuration?.notifiedTopics.join(', ') || '–',
  },
  { title: 'In use', kind: 'number', cell: ({ summary }) => formatBytes(summary?.liveBytes) },
  { title: 'On disk', kind: 'number', cell: ({ summary }) => formatBytes(summary?.logBytes) },
]

export default function Buckets() {
  const listing = useListing()
  const query = useLive('GET /buckets', listing, 5_000)
  const empty = (
    <Empty icon="buckets" title={listing.filter ? 'No matching buckets' : 'No buckets yet'}>
      Create one with any S3 client, for example <code>aws s3 mb s3://uploads</code>.
    </Empty>
  )
  return (
    <Page title="Buckets" about="Objects stored through the S3 API. Sizes are per replica.">
      <Loaded query={query}>
        {({ rows, total }) => (
          <Card title={plural(total, 'bucket')} actions={<Filter label="Filter buckets" />}>
            <Table label="Buckets" {...{ rows, empty }} columns={COLUMNS} keyOf={row => row.name} />
            <Pager total={total} />
          </Card>
        )}
      </Loaded>
    </Page>
  )
}
