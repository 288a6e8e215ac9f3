/** The table of records, with what the search has done so far and what it could not read. */
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { formatBytes, formatCount, formatTime, plural } from '../../parts/format.ts'
import { fieldsOf } from '../../parts/json-tokens.ts'
import { JsonLine } from '../../parts/json-view.tsx'
import { Badge, Empty, Loaded, Meter, Notice } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Command } from '../overview/command.tsx'
import { BytesLine, FormatBadge, Nothing } from './contents.tsx'
import type { Records } from './use-records.ts'
import { placeOf, type RecordsView, type Shown } from './view.ts'

type Props = { view: RecordsView; records: Records }

export function RecordList(
  props: Props & { selector: Column<Shown> | undefined; onOpen(record: Shown): void },
) {
  const { view, records, selector, onOpen } = props
  const { rows, progress, error, isRunning, hasDropped } = records
  const isWaiting = rows.length === 0 && (isRunning || error !== undefined)
  const columns: Column<Shown>[] = [
    ...(selector ? [selector] : []),
    {
      title: 'Time',
      cell: ({ timestamp }) => <span class="muted">{formatTime(timestamp, { withMs: true })}</span>,
    },
    { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
    {
      title: 'Offset',
      kind: 'number',
      cell: record => (
        // The value opens the record too, so the keyboard needs no second stop.
        <button type="button" class="records-offset" tabIndex={-1} onClick={() => onOpen(record)}>
          {formatCount(record.offset)}
        </button>
      ),
    },
    {
      title: 'Key',
      cell: ({ key }) => (
        <span class="clip records-key">
          <BytesLine bytes={key} />
        </span>
      ),
    },
    // The dot keeps a field apart from the fixed column of the same name.
    ...view.fields.map(path => ({
      title: `.${path}`,
      cell: (record: Shown) => <FieldCell {...{ record, path }} />,
    })),
    { title: 'Value', kind: 'wide', cell: record => <ValueCell record={record} onOpen={onOpen} /> },
  ]
  return (
    <>
      <Problems view={view} records={records} />
      <Loaded query={isWaiting ? { error } : { data: rows, error }}>
        {rows => (
          <Table label="Records" {...{ rows, columns }} keyOf={placeOf} empty={<NoRecords {...props} />} />
        )}
      </Loaded>
      {!isWaiting && !hasDropped && !!progress?.remaining && (
        <footer class="pager">
          <span class="muted">
            {plural(progress.remaining, 'more record')} to {view.isSearch ? 'search' : 'read'}
          </span>
          <button type="button" aria-busy={isRunning} onClick={() => isRunning || records.readMore()}>
            {view.origin.from === 'newest' ? 'Load older' : 'Load newer'}
          </button>
        </footer>
      )}
    </>
  )
}

function ValueCell({ record, onOpen }: { record: Shown; onOpen(record: Shown): void }) {
  const { value, event, letter, isAborted, headerCount, partition, offset } = record
  return (
    <button type="button" class="records-open" onClick={() => onOpen(record)}>
      <span class="unseen">
        Open offset {offset} of partition {partition}:
      </span>
      {isAborted && <Badge tone="bad">aborted</Badge>}
      {letter && <Badge tone="warn">from {letter.topic}</Badge>}
      {event && <Badge tone="accent">{event.type}</Badge>}
      {value?.schema && <FormatBadge bytes={value} />}
      {value?.problem && <Badge tone="warn">not decoded</Badge>}
      <span class="records-line">
        <BytesLine bytes={value} />
      </span>
      {value?.isCut && <Badge>{formatBytes(value.bytes)}</Badge>}
      {headerCount > 0 && <small class="muted">{plural(headerCount, 'header')}</small>}
    </button>
  )
}

function FieldCell({ record: { value }, path }: { record: Shown; path: string }) {
  return useMemo(() => {
    const json = value?.format === 'json' ? fieldsOf(value.text).get(path) : undefined
    if (json === undefined) return value?.isCut ? <span class="muted">…</span> : <Nothing kind="absent" />
    return (
      <span class="clip records-key">
        <JsonLine text={json} />
      </span>
    )
  }, [value, path])
}

/** Says how many records are shown, and how far a search has come. */
export function Status({ view: { isSearch, isLive }, records }: Props) {
  const { rows, progress, scanned, bytes, isRunning, skipped, stop } = records
  const total = scanned + (progress?.remaining ?? 0)
  return (
    <div class="row records-status">
      {isLive && <Badge tone="good">● Live</Badge>}
      {progress && (isSearch || rows.length > 0 || !isRunning) && (
        <strong>
          {plural(rows.length, isSearch ? 'match' : 'record', isSearch ? 'matches' : 'records')}
        </strong>
      )}
      {!isSearch && !isLive && !isRunning && !!progress?.remaining && (
        <span class="muted">and {formatCount(progress.remaining)} more to load</span>
      )}
      {progress && isSearch && (isRunning || !(isLive || records.hasDropped)) && (
        <span class="muted">
          in {formatCount(scanned)} of {plural(total, 'record')} · {formatBytes(bytes)}
        </span>
      )}
      {isRunning && isSearch && (
        <>
          <Meter value={scanned} max={total} />
          <button type="button" class="quiet" onClick={stop}>
            Stop
          </button>
        </>
      )}
      {!isLive && !!progress?.heldBack && (
        <span class="muted">· an open transaction holds back {formatCount(progress.heldBack)} more</span>
      )}
      {skipped > 0 && <Badge tone="warn">skipped {plural(skipped, 'record')} to keep up</Badge>}
    </div>
  )
}

function Problems({ view, records: { progress, tail, tailError } }: Props) {
  const news = view.isLive ? tail : progress
  const failures = [progress, tail].find(one => one?.failures.count)?.failures
  const warn = (children: ComponentChildren) => <Notice tone="warn">{children}</Notice>
  return (
    <>
      {tailError && tailError.status !== 0 && warn(`The live tail has stopped: ${tailError.message}`)}
      {news?.unavailable.map(({ partitions, message }) => {
        const some = `${partitions.slice(0, 10).join(', ')}${partitions.length > 10 ? ', …' : ''}`
        return warn(
          `Records from ${partitions.length === 1 ? 'partition' : 'partitions'} ${some} are missing: ` +
            `${message}.`,
        )
      })}
      {failures &&
        warn(
          `The search could not evaluate ${plural(failures.count, 'record')}. The first failure was in ` +
            `${failures.first}`,
        )}
    </>
  )
}

function NoRecords({ view: { selection, origin, isSearch, isLive }, records: { progress } }: Props) {
  if (progress?.unavailable.length)
    return (
      <Empty icon="warning" title="No records to show">
        Some partitions are currently unavailable.
      </Empty>
    )
  if (isSearch)
    return (
      <Empty icon="search" title={progress?.remaining ? 'No matches so far' : 'No matching records'}>
        {selection.filter
          ? 'A filter can use key, value, headers, partition, offset and timestamp.'
          : 'Text search matches case and whitespace exactly. To match fields or patterns, choose CEL.'}
      </Empty>
    )
  return (
    <Empty
      icon="records"
      title={
        isLive
          ? 'Waiting for records'
          : origin.at === undefined
            ? 'No records yet'
            : `No records at or after this ${origin.from}`
      }
    >
      <p>Send one from this page or from a terminal:</p>
      <Command>{`echo hello | npx loggerhead produce ${selection.topic}`}</Command>
    </Empty>
  )
}
