/** One key: its value, its facts and its history. The view's `revision` chooses an earlier version. */
import { useState } from 'preact/hooks'
import { download, type Output } from '../../data/api.ts'
import { useLive, useQuery } from '../../data/hooks.ts'
import { href, hrefWith, useView } from '../../data/view.ts'
import { formatBytes, formatCount } from '../../parts/format.ts'
import { ChangeButton, toast } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { JsonView } from '../../parts/json-view.tsx'
import { Card, Empty, Facts, Loaded, Notice } from '../../parts/layout.tsx'
import { Table } from '../../parts/table.tsx'
import { DeleteDialog, EditDialog } from './editing.tsx'
import { Countdown, looksLikeJson, spacedHex, ValueLine } from './parts.tsx'

type Key = Output<'GET /key'>

export function KeyDetails({ name }: { name: string }) {
  const revision = Number(/^\d{1,16}$/.exec(useView().parameters.revision ?? '')?.[0] ?? 0)
  const query = useLive('GET /key', { key: name, revision }, 500)
  // A dialog keeps the version with which it was opened, and stays when the key changes or ends.
  const [opened, open] = useState<{ Dialog: typeof EditDialog; seen: Key }>()
  const { data, error, isStale } = query
  const save = () =>
    download('GET /key/value', { key: name, revision }).catch(({ message }) => toast(message, 'bad'))
  const actions = data && !isStale && (
    <>
      <button type="button" class="quiet" aria-label="Download the value" onClick={save}>
        <Icon name="download" />
      </button>
      {revision === 0 && (
        <ChangeButton
          label="Delete"
          icon="trash"
          onClick={() => open({ Dialog: DeleteDialog, seen: data })}
        />
      )}
      {revision === 0 && !data.value.isCut && (
        <ChangeButton label="Edit" onClick={() => open({ Dialog: EditDialog, seen: data })} />
      )}
    </>
  )
  return (
    <>
      <Card title={name} actions={actions}>
        {revision > 0 && (
          <Notice tone="accent">
            Showing the key at revision {formatCount(revision)}.{' '}
            <a href={hrefWith({ revision: '' })}>Show the current version</a>
          </Notice>
        )}
        {error?.error === 'KEY_NOT_FOUND' ? (
          <Empty icon="keys" title="This key does not exist">
            It may have been deleted, or its lease may have expired.
          </Empty>
        ) : (
          <Loaded query={query}>{key => <Contents {...key} />}</Loaded>
        )}
      </Card>
      {data && data.version > 1 && <History name={name} revision={data.revision} />}
      {opened && <opened.Dialog name={name} seen={opened.seen} now={query} onClose={() => open(undefined)} />}
    </>
  )
}

function Contents({ value, revision, createRevision, version, lease, region }: Key) {
  const plain = value.encoding === 'hex' ? spacedHex(value.text) : value.text
  const cut = value.isCut ? ', shown truncated' : ''
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: users of a keyboard must be able to scroll a long value */}
      <section class="keys-value" aria-label="Value" tabIndex={0}>
        {looksLikeJson(value) ? (
          <JsonView text={value.text} />
        ) : (
          <pre>{plain || <span class="muted">The value is empty.</span>}</pre>
        )}
      </section>
      <Facts
        items={{
          Size: `${formatBytes(value.bytes)}${value.encoding === 'hex' ? ' of binary data' : ''}${cut}`,
          Version: `${formatCount(version)}, written at revision ${formatCount(revision)}`,
          Created: `at revision ${formatCount(createRevision)}`,
          Lease: lease && <code>{lease.id}</code>,
          'Expires in': lease && <Countdown {...lease} />,
          Region: region !== undefined && <a href={href('keys', { tab: 'regions' })}>Region {region}</a>,
        }}
      />
    </>
  )
}

function History({ name, revision }: { name: string; revision: number }) {
  const query = useQuery('GET /key/history', { key: name, revision })
  return (
    <Card title="History">
      <Loaded query={query}>
        {({ versions, older }) => (
          <>
            <Table
              label="History"
              rows={versions}
              keyOf={row => row.revision}
              columns={[
                {
                  title: 'Version',
                  cell: row => (
                    <a href={hrefWith({ revision: row.revision })}>Version {formatCount(row.version)}</a>
                  ),
                },
                { title: 'Revision', kind: 'number', cell: row => formatCount(row.revision) },
                { title: 'Value', kind: 'wide', cell: ({ value }) => <ValueLine value={value} /> },
                { title: 'Size', kind: 'number', cell: ({ value }) => formatBytes(value.bytes) },
              ]}
            />
            {versions.at(-1)!.version > 1 && (
              <footer class="pager muted">
                {older ? (
                  <a href={hrefWith({ revision: older })}>Earlier versions</a>
                ) : (
                  'Earlier versions have been compacted.'
                )}
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}
