/** One bucket: what is directly below a prefix, page by page, and the details of one object. */
import { download, type Output } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { href, hrefWith, setParameters, useView } from '../../data/view.ts'
import { formatBytes, formatTime, visible } from '../../parts/format.ts'
import { toast } from '../../parts/forms.tsx'
import { Card, Empty, Facts, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'

/** The browser holds a download in its memory. */
const DOWNLOAD_BYTES_MAX = 256 << 20

/** A prefix has only its key. */
type Row = { key: string } & Partial<Output<'GET /objects'>['objects'][number]>

export default function Bucket() {
  const { name: bucket = '', prefix = '', after = '', key } = useView().parameters
  const query = useQuery('GET /objects', { bucket, prefix, after })
  const parent = prefix.replace(/[^/]*\/?$/, '')
  const actions = (
    <>
      {prefix && <a href={href('bucket', { name: bucket, prefix: parent || undefined })}>Up</a>}
      <input
        type="search"
        aria-label="Prefix"
        placeholder="Prefix"
        value={prefix}
        onInput={event => setParameters({ prefix: event.currentTarget.value, after: '' })}
      />
    </>
  )
  return (
    <Page title={bucket} parent={{ title: 'Buckets', href: href('buckets') }}>
      {key !== undefined && <Details key={key} bucket={bucket} name={key} />}
      <Card title="Objects" actions={actions}>
        <Loaded query={query}>
          {({ prefixes, objects, last }) => (
            <>
              <Table
                label="Objects"
                rows={[...prefixes.map(key => ({ key })), ...objects]}
                columns={columnsOf(prefix.lastIndexOf('/') + 1)}
                keyOf={row => row.key}
                empty={<Empty icon="buckets" title="No objects" />}
              />
              {(after || last) && (
                <footer class="pager">
                  {after && <a href={hrefWith({ after: '' })}>First page</a>}
                  {last && <a href={hrefWith({ after: last })}>Next page</a>}
                </footer>
              )}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

function columnsOf(folderLength: number): Column<Row>[] {
  const link = ({ key, size }: Row) => (
    <a class="clip" href={hrefWith(size === undefined ? { prefix: key, after: '', key: '' } : { key })}>
      {visible(key.slice(folderLength) || key)}
    </a>
  )
  return [
    { title: 'Name', kind: 'wide', cell: link },
    { title: 'Modified', isMinor: true, cell: row => formatTime(row.modifiedMs) },
    { title: 'Size', kind: 'number', cell: row => formatBytes(row.size) },
  ]
}

function Details({ bucket, name: key }: { bucket: string; name: string }) {
  const query = useQuery('GET /object', { bucket, key })
  const save = () =>
    download('GET /object/content', { bucket, key }).catch(({ message }) => toast(message, 'bad'))
  const actions = query.data && query.data.size <= DOWNLOAD_BYTES_MAX && (
    <button type="button" onClick={save}>
      Download
    </button>
  )
  return (
    <Card title="Object" actions={actions}>
      <Loaded query={query}>
        {object => (
          <Facts
            items={{
              Key: visible(key),
              Size: formatBytes(object.size),
              Modified: formatTime(object.modifiedMs),
              ETag: object.etag,
              Version: object.versionId,
              Parts: object.partCount,
              Checksum: object.checksum,
              Tags: visible(object.tags.map(tag => tag.join('=')).join(', ')) || undefined,
              ...Object.fromEntries(Object.entries(object.headers).map(pair => pair.map(visible))),
            }}
          />
        )}
      </Loaded>
    </Card>
  )
}
