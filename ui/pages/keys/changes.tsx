/** The newest changes of the keys with a prefix, as they happen. The tab keeps only those that it shows. */
import { useState } from 'preact/hooks'
import type { Output } from '../../data/api.ts'
import { useFeed } from '../../data/hooks.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, Empty, Loaded } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { KeyLink, ValueLine } from './parts.tsx'

type Feed = Output<'GET /keys/changes'>
type Change = Feed['changes'][number]

const ROWS_MAX = 12
const TONES = { created: 'good', changed: 'plain', deleted: 'bad' } as const

const COLUMNS: Column<Change>[] = [
  { title: 'Revision', cell: ({ revision }) => formatCount(revision) },
  { title: 'Change', cell: ({ kind }) => <Badge tone={TONES[kind]}>{kind}</Badge> },
  { title: 'Key', cell: ({ key, isCut }) => <KeyLink name={key} isCut={isCut} /> },
  {
    title: 'Value',
    kind: 'wide',
    cell: ({ kind, value }) => kind !== 'deleted' && <ValueLine value={value} />,
  },
]

export function Changes({ prefix }: { prefix: string }) {
  const [rows, setRows] = useState<Change[]>()
  const [skipped, setSkipped] = useState(0)
  const [isPaused, setPaused] = useState(false)
  const error = useFeed('GET /keys/changes', isPaused ? undefined : prefix, {
    input: () => ({ prefix, after: rows?.[0]?.revision }),
    onEvent(event) {
      setRows((last = []) => [...event.changes, ...last].slice(0, ROWS_MAX))
      // The first changes are of the past, which nobody has missed.
      if (rows?.length) setSkipped(event.skipped)
    },
  })
  const about = `${prefix === '' ? 'All keys' : `Keys with the prefix ${prefix}`}${skipped > 0 ? ` · ${plural(skipped, 'change')} skipped` : ''}`
  return (
    <Card
      title="Live changes"
      about={about}
      actions={
        <button type="button" onClick={() => setPaused(!isPaused)}>
          <Icon name={isPaused ? 'play' : 'pause'} /> {isPaused ? 'Resume' : 'Pause'}
        </button>
      }
    >
      <Loaded query={{ data: error?.status === 403 ? undefined : rows, error }}>
        {changes => (
          <Table
            label="Live changes"
            rows={changes}
            columns={COLUMNS}
            keyOf={change => `${change.revision} ${change.isCut ? changes.indexOf(change) : change.key}`}
            empty={
              <Empty icon="overview" title="No recent changes">
                Changes appear here as soon as a client makes them.
              </Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  )
}
