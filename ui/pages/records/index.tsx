/** The page Records: reads, searches and follows a topic, and sends records to it. Reading joins no group. */
import { useEffect, useState } from 'preact/hooks'
import type { Output } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { href } from '../../data/view.ts'
import { formatBytes, formatCount, formatTime } from '../../parts/format.ts'
import { ChangeButton, Dialog } from '../../parts/forms.tsx'
import { Badge, Card, Empty, Loaded, Notice, Page } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { Command } from '../overview/command.tsx'
import { Compose } from './compose.tsx'
import { RecordContents } from './contents.tsx'
import { Controls, DisplayMenus } from './controls.tsx'
import { RecordList, Status } from './list.tsx'
import { ExportButton, ImportButton, SendBack } from './transfer.tsx'
import { useRecords } from './use-records.ts'
import { placeOf, type RecordsView, type Shown, useRecordsView } from './view.ts'

const ABOUT = 'Browse, search and tail the records in a topic, without joining a group or committing offsets.'

type Opened =
  | { kind: 'record'; record: Shown }
  | { kind: 'compose'; record?: Shown }
  | { kind: 'send-back'; letters: readonly Shown[] }

export default function RecordsPage() {
  const view = useRecordsView()
  return view.selection.topic === '' ? <TopicChoice /> : <TopicRecords view={view} />
}

function TopicChoice() {
  const listing = useListing()
  const topics = useQuery('GET /topics', listing)
  const columns: Column<Output<'GET /topics'>['rows'][number]>[] = [
    {
      title: 'Topic',
      kind: 'wide',
      cell: ({ name }) => <a href={href('records', { topic: name })}>{name}</a>,
    },
    { title: 'Records', kind: 'number', cell: ({ load }) => formatCount(load.records) },
    { title: 'Size', kind: 'number', cell: ({ load }) => formatBytes(load.bytes) },
  ]
  const empty = listing.filter ? (
    <Empty icon="search" title="No matching topics" />
  ) : (
    <Empty icon="records" title="No topics yet">
      <p>Produce a record to create one:</p>
      <Command>echo hello | npx loggerhead produce greetings</Command>
    </Empty>
  )
  return (
    <Page title="Records" about={ABOUT}>
      <Card title="Choose a topic" actions={<Filter label="Filter topics" />}>
        <Loaded query={topics}>
          {({ rows, total }) => (
            <>
              <Table label="Topics" {...{ rows, columns, empty }} keyOf={({ name }) => name} />
              <Pager total={total} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

function TopicRecords({ view }: { view: RecordsView }) {
  const { topic } = view.selection
  const records = useRecords(view)
  const letters = useLetters(records.rows)
  const [opened, open] = useState<Opened>()
  const [sent, setSent] = useState<Output<'POST /records'>>()
  const onClose = () => open(undefined)
  useHighlight(view.selection.text)
  const actions = (
    <>
      <ExportButton view={view} />
      <ImportButton topic={topic} />
      <ChangeButton
        label="Send a record"
        icon="plus"
        kind="primary"
        onClick={() => open({ kind: 'compose' })}
      />
    </>
  )
  return (
    <Page title="Records" parent={{ title: topic, href: href('topic', { name: topic }) }} actions={actions}>
      <Controls view={view} records={records} />
      {sent && (
        <Notice tone="good">
          Record written to {sent.topic}, partition {sent.partition}, offset {formatCount(sent.offset)}.{' '}
          <a href={href('record', { ...sent })}>Trace this record</a>
        </Notice>
      )}
      <div class="records">
        <Card>
          <header>
            <Status view={view} records={records} />
            <div class="row">
              {letters.chosen.length > 0 && (
                <ChangeButton
                  label={`Send ${letters.chosen.length} back`}
                  kind="primary"
                  onClick={() => open({ kind: 'send-back', letters: letters.chosen })}
                />
              )}
              {letters.chooseAll && (
                <ChangeButton label="Select all dead letters" onClick={letters.chooseAll} />
              )}
              <DisplayMenus view={view} records={records} />
            </div>
          </header>
          <RecordList
            {...{ view, records }}
            selector={letters.column}
            onOpen={record => open({ kind: 'record', record })}
          />
        </Card>
      </div>
      {opened?.kind === 'record' && <RecordDialog {...{ topic, open }} record={opened.record} />}
      {opened?.kind === 'compose' && (
        <Compose {...{ topic, onClose }} original={opened.record} onSent={setSent} />
      )}
      {opened?.kind === 'send-back' && (
        <SendBack {...{ topic, onClose }} letters={opened.letters} onSent={letters.markSent} />
      )}
    </Page>
  )
}

/** Marks a text in the contents on the screen after each rendering, and adds no element for that. */
function useHighlight(text: string | undefined): void {
  useEffect(() => {
    if (!text || !CSS.highlights) return
    const highlight = new Highlight()
    for (const contents of document.querySelectorAll('.records code, .records-bytes, .records-headers')) {
      const nodes = document.createTreeWalker(contents, NodeFilter.SHOW_TEXT)
      for (let node = nodes.nextNode(); node; node = nodes.nextNode()) {
        const startOffset = node.nodeValue!.indexOf(text)
        const endOffset = startOffset + text.length
        if (startOffset >= 0)
          highlight.add(new StaticRange({ startContainer: node, startOffset, endContainer: node, endOffset }))
      }
    }
    CSS.highlights.set('records-hit', highlight)
    return () => CSS.highlights.delete('records-hit')
  })
}

/** Keeps which of the dead letters on the screen are selected, and which this page has sent back. */
function useLetters(rows: readonly Shown[]) {
  const [selected, select] = useState<readonly string[]>([])
  const [sent, setSent] = useState<readonly string[]>([])
  const all = session.value?.isReadOnly ? [] : rows.filter(({ letter }) => letter)
  const unsent = all.filter(record => !sent.includes(placeOf(record)))
  const chosen = unsent.filter(record => selected.includes(placeOf(record)))
  const cell = (record: Shown) => {
    const place = placeOf(record)
    if (sent.includes(place)) return <Badge tone="good">sent</Badge>
    const isSelected = selected.includes(place)
    const toggle = () => select(isSelected ? selected.filter(one => one !== place) : [...selected, place])
    const label = `Select offset ${record.offset} of partition ${record.partition}`
    return (
      record.letter && <input type="checkbox" aria-label={label} checked={isSelected} onChange={toggle} />
    )
  }
  return {
    chosen,
    column:
      all.length > 0 ? ({ title: 'Selected', kind: 'actions', cell } satisfies Column<Shown>) : undefined,
    chooseAll: chosen.length < unsent.length && (() => select(unsent.map(placeOf))),
    markSent: (places: readonly string[]) => setSent(last => [...last, ...places]),
  }
}

function RecordDialog({ topic, record, open }: { topic: string; record: Shown; open(next?: Opened): void }) {
  const { partition, offset, timestamp, isAborted, letter } = record
  return (
    <Dialog isWide title={`Offset ${formatCount(offset)} of partition ${partition}`} onClose={() => open()}>
      <div class="row records-about">
        <span class="muted">{timestamp < 0 ? 'No timestamp' : formatTime(timestamp, { withMs: true })}</span>
        {isAborted && <Badge tone="bad">Transaction aborted</Badge>}
        <a class="button" href={href('record', { topic, partition, offset })}>
          Trace this record
        </a>
        {letter && (
          <ChangeButton label="Send back" onClick={() => open({ kind: 'send-back', letters: [record] })} />
        )}
        <ChangeButton label="Edit and resend" onClick={() => open({ kind: 'compose', record })} />
      </div>
      <RecordContents topic={topic} record={record} />
    </Dialog>
  )
}
