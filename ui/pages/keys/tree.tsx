/** The keys as a tree, in which the way to the view's `prefix` is open. The broker sends one page of one level. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { hrefWith, setParameters, useView } from '../../data/view.ts'
import { formatBytes, plural } from '../../parts/format.ts'
import { Icon, type IconName } from '../../parts/icon.tsx'
import { Card, Loaded } from '../../parts/layout.tsx'
import { folderOf } from './parts.tsx'

type Entry = Output<'GET /keys'>['entries'][number]

/** Of a deeper way, only the last folders are shown. */
const OPEN_FOLDERS_MAX = 6

export function Tree({ prefix, selected }: { prefix: string; selected: string | undefined }) {
  const { from = '' } = useView().parameters
  const query = useLive('GET /keys', { prefix, from }, 1_000)
  const folder = folderOf(prefix)
  const way = [
    '',
    ...[...folder.matchAll(/\//g)].slice(-OPEN_FOLDERS_MAX).map(({ index }) => folder.slice(0, index + 1)),
  ]
  const { keys, next } = query.data ?? {}
  return (
    <Card>
      <span class="filter">
        <Icon name="search" />
        <input
          type="search"
          aria-label="Key prefix"
          placeholder="Key prefix"
          maxLength={1_024}
          spellcheck={false}
          value={prefix}
          onInput={event => setParameters({ prefix: event.currentTarget.value, from: '' })}
        />
      </span>
      <nav class="keys-tree" aria-label="Key tree">
        {way.map((name, depth) => (
          <Row
            key={name}
            icon="folder"
            depth={depth}
            href={hrefWith({ prefix: name, from: '' })}
            note={name === folder && keys !== undefined && plural(keys, 'key')}
          >
            <strong>{name.slice(way[depth - 1]?.length) || 'All keys'}</strong>
          </Row>
        ))}
        <Loaded query={query}>
          {({ entries }) => [
            entries.map(entry => (
              <EntryRow key={entry.kind + entry.name} {...{ entry, folder, selected }} depth={way.length} />
            )),
            entries.length === 0 && (
              <p key="none" class="muted">
                No keys with this prefix.
              </p>
            ),
          ]}
        </Loaded>
      </nav>
      {(from !== '' || next !== undefined) && (
        <footer class="pager">
          <span />
          <button type="button" disabled={from === ''} onClick={() => setParameters({ from: '' })}>
            First
          </button>
          <button type="button" disabled={next === undefined} onClick={() => setParameters({ from: next })}>
            Next
          </button>
        </footer>
      )}
    </Card>
  )
}

function EntryRow(props: { entry: Entry; folder: string; selected: string | undefined; depth: number }) {
  const { entry, folder, selected, depth } = props
  const { name } = entry
  // For a moment, the entries are still those of the last folder.
  const label = (name.startsWith(folder) && name.slice(folder.length)) || name
  if (entry.kind === 'folder')
    return (
      <Row
        icon="folder"
        depth={depth}
        href={hrefWith({ prefix: name, from: '' })}
        note={entry.keys !== undefined && plural(entry.keys, 'key')}
      >
        {label}
      </Row>
    )
  if (entry.kind === 'cut')
    return (
      <Row icon="warning" depth={depth} note="too long to open">
        {label}
      </Row>
    )
  return (
    <Row
      icon={entry.hasLease ? 'clock' : 'keys'}
      depth={depth}
      href={hrefWith({ key: name, revision: '' })}
      note={formatBytes(entry.bytes)}
      isCurrent={name === selected}
    >
      {label}
    </Row>
  )
}

function Row(props: {
  icon: IconName
  depth: number
  href?: string
  note: ComponentChildren
  isCurrent?: boolean
  children: ComponentChildren
}) {
  const { icon, depth, href, note, isCurrent, children } = props
  return (
    <a href={href} aria-current={isCurrent || undefined} style={{ paddingLeft: `${8 + 16 * depth}px` }}>
      <Icon name={icon} />
      <span>{children}</span> <small>{note}</small>
    </a>
  )
}
