/** Shows keys, values and headers. Null, empty and absent look different from each other and from any text. */
import { useMemo } from 'preact/hooks'
import { download } from '../../data/api.ts'
import { href } from '../../data/view.ts'
import { formatBytes, formatCount, plural } from '../../parts/format.ts'
import { toast } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { JsonLine, JsonView } from '../../parts/json-view.tsx'
import { Badge, Facts, Notice } from '../../parts/layout.tsx'
import type { Bytes, Shown } from './view.ts'

const LINE_LENGTH = 240
const TITLES = {
  text: 'Text',
  json: 'JSON',
  hex: 'Hex',
  AVRO: 'Avro',
  PROTOBUF: 'Protobuf',
  JSON: 'JSON Schema',
}

export function Nothing({ kind }: { kind: 'null' | 'empty' | 'absent' }) {
  return <span class={`records-nothing records-${kind}`}>{kind}</span>
}

/** The beginning of a key or a value, in one line. */
export function BytesLine({ bytes }: { bytes: Bytes | null }) {
  return useMemo(() => {
    if (!bytes?.bytes) return <Nothing kind={bytes ? 'empty' : 'null'} />
    if (bytes.format === 'json') return <JsonLine text={bytes.text} />
    const start = bytes.text.slice(0, LINE_LENGTH)
    return bytes.format === 'hex' ? <code class="muted">0x{start}</code> : <code>{start}</code>
  }, [bytes])
}

export function FormatBadge({ bytes: { schema, format } }: { bytes: Bytes }) {
  return <Badge tone={schema ? 'accent' : 'plain'}>{TITLES[schema?.type ?? format]}</Badge>
}

/** The key, the value and the headers of a record, with what they say about an event or a failure. */
export function RecordContents({ topic, record }: { topic: string; record: Shown }) {
  const { event, letter } = record
  return (
    <>
      {letter && (
        <Notice tone="warn">
          This is a dead letter from <strong>{letter.topic}</strong>, according to its {letter.writer}{' '}
          headers.{' '}
          {letter.partition !== undefined && letter.offset !== undefined && (
            <a
              href={href('record', {
                topic: letter.topic,
                topicId: letter.topicId,
                partition: letter.partition,
                offset: letter.offset,
              })}
            >
              Trace the original record
            </a>
          )}
          {letter.reason && <pre>{letter.reason}</pre>}
        </Notice>
      )}
      {event && (
        <section class="records-part">
          <h3>CloudEvent</h3>
          <Facts
            items={{
              Type: event.type,
              Source: event.source,
              Subject: event.subject,
              Id: event.id,
              Time: event.time,
            }}
          />
        </section>
      )}
      <Part topic={topic} record={record} part="key" />
      <Part topic={topic} record={record} part="value" />
      <Headers record={record} />
    </>
  )
}

function Part({ topic, record, part }: { topic: string; record: Shown; part: 'key' | 'value' }) {
  const { partition, offset, [part]: bytes } = record
  const title = <h3>{part === 'key' ? 'Key' : 'Value'}</h3>
  if (!bytes?.bytes)
    return (
      <section class="row">
        {title}
        <BytesLine bytes={bytes} />
        {part === 'value' && !bytes && <span class="muted">This record is a tombstone.</span>}
      </section>
    )
  const save = () =>
    download('GET /record/bytes', { topic, partition, offset, part }).catch(error =>
      toast(error.message, 'bad'),
    )
  const { format, text, schema, problem, isCut } = bytes
  return (
    <section class="records-part">
      <header class="row">
        {title}
        <FormatBadge bytes={bytes} />
        <span class="muted">
          {schema && `schema ${schema.id} · `}
          {formatBytes(bytes.bytes)}
        </span>
        <button type="button" class="quiet" aria-label={`Download the ${part}`} onClick={save}>
          <Icon name="download" />
          Download
        </button>
      </header>
      {problem && (
        <Notice tone="warn">
          <p class="sentence">{problem}</p>
        </Notice>
      )}
      {isCut && <Notice>Showing the first 64 KiB. Download it to see the rest.</Notice>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: users of a keyboard must be able to scroll */}
      <div class={`records-bytes records-${format}`} tabIndex={0}>
        {format === 'json' ? <JsonView text={text} /> : <pre>{format === 'hex' ? hexDump(text) : text}</pre>}
      </div>
    </section>
  )
}

function Headers({ record: { headers, headerCount } }: { record: Shown }) {
  const whole = (bytes: Bytes | null) =>
    bytes?.bytes ? (
      `${bytes.format === 'hex' ? '0x' : ''}${bytes.text}${bytes.isCut ? '…' : ''}`
    ) : (
      <BytesLine bytes={bytes} />
    )
  return (
    <section class="records-part">
      <header class="row">
        <h3>Headers</h3>
        {headerCount === 0 && <span class="muted">none</span>}
        {headerCount > headers.length && (
          <span class="muted">
            {formatCount(headers.length)} of {plural(headerCount, 'header')} are shown
          </span>
        )}
      </header>
      {headers.length > 0 && (
        <dl class="facts mono records-headers">
          {headers.map(({ key, value }, index) => (
            <div key={index}>
              <dt>{whole(key)}</dt>
              <dd>{whole(value)}</dd>
            </div>
          ))}
        </dl>
      )}
    </section>
  )
}

/** Returns lines of 16 bytes, each with its position and its printable characters. */
function hexDump(hex: string): string {
  const lines = (hex.match(/.{1,32}/g) ?? []).map((digits, line) => {
    const pairs = digits.match(/../g)!
    const characters = String.fromCharCode(...pairs.map(pair => Number.parseInt(pair, 16))).replace(
      /[^ -~]/g,
      '·',
    )
    return `${(16 * line).toString(16).padStart(4, '0')}  ${pairs.join(' ').padEnd(47)}  ${characters}`
  })
  return lines.join('\n')
}
