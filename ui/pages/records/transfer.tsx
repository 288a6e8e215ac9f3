/** Moves many records: into a file, out of a file, and from a dead-letter topic back to their own. */
import { useRef, useState } from 'preact/hooks'
import { ApiError, changes, download, request } from '../../data/api.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { Dialog, DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Notice } from '../../parts/layout.tsx'
import { placeOf, type RecordsView, type Shown } from './view.ts'

/** A request imports at most this much, unless it has only one line. */
const PART_LENGTH = 1 << 20
const PART_OBJECTS = 2_000

export function ExportButton({ view: { selection, origin, isSearch } }: { view: RecordsView }) {
  const [isOpen, setOpen] = useState(false)
  const save = (values: Values) =>
    download('POST /records/export', {
      ...selection,
      ...origin,
      form: values('form') === 'csv' ? 'csv' : 'jsonl',
    })
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        <Icon name="download" />
        Export
      </button>
      {isOpen && (
        <Dialog title="Export records" submit="Download" onSubmit={save} onClose={() => setOpen(false)}>
          <p>
            The file contains all committed records in{' '}
            {selection.partition !== undefined && `partition ${selection.partition} of `}
            <strong>{selection.topic}</strong>
            {origin.at !== undefined && ` from the selected ${origin.from} onwards`}
            {isSearch && ' that match this search'}, not just those on screen.
          </p>
          <Field label="File format">
            <select name="form">
              <option value="jsonl">JSON Lines (lossless, can be imported)</option>
              <option value="csv">CSV (decoded, for spreadsheets)</option>
            </select>
          </Field>
        </Dialog>
      )}
    </>
  )
}

export function ImportButton({ topic }: { topic: string }) {
  const picker = useRef<HTMLInputElement>(null)
  const [count, setCount] = useState(0)
  const send = async (values: Values) => {
    const options = {
      topic,
      keepsPartitions: values('partitions') !== '',
      keepsTimestamps: values('timestamps') !== '',
    }
    let [sent, firstLine] = [0, 1]
    try {
      for await (const lines of partsOf(picker.current!.files![0]!)) {
        // The user has closed the dialog.
        if (!picker.current) break
        sent += (await request('POST /records/import', { ...options, lines: lines.join('\n'), firstLine }))
          .count
        firstLine += lines.length
        setCount(sent)
      }
      toast(`Imported ${plural(sent, 'record')} into ${topic}.`)
    } catch (error) {
      if (sent === 0 || !(error instanceof ApiError)) throw error
      throw new Error(`${error.message}. All lines before line ${formatCount(firstLine)} were imported.`)
    } finally {
      setCount(0)
      changes.value++
    }
  }
  return (
    <DialogButton label="Import" icon="upload" title={`Import into ${topic}`} submit="Import" onSubmit={send}>
      <Field label="File" hint="JSON Lines, as written by Export or loggerhead consume --json.">
        <input ref={picker} type="file" required />
      </Field>
      <label class="row">
        <input type="checkbox" name="partitions" defaultChecked /> Keep the original partitions
      </label>
      <label class="row">
        <input type="checkbox" name="timestamps" defaultChecked /> Keep the original timestamps, which
        retention is based on
      </label>
      {count > 0 && <Notice>{plural(count, 'record')} so far</Notice>}
    </DialogButton>
  )
}

/** Yields the lines of a file in parts, and never holds all of it. */
async function* partsOf(file: File): AsyncGenerator<string[]> {
  const reader = file
    .stream()
    .pipeThrough(new TextDecoderStream('utf-8', { fatal: true }))
    .getReader()
  const part: string[] = []
  let [length, objects, rest] = [0, 0, '']
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    const lines = (rest + next.value).split('\n')
    rest = lines.pop()!
    for (const line of lines) {
      // Each record and each header has a field "key" or "keyBase64". Only a record may lack it.
      const count = Math.max(1, line.split('"key').length - 1)
      if (length > 0 && (length + line.length > PART_LENGTH || objects + count > PART_OBJECTS)) {
        yield part.splice(0)
        length = objects = 0
      }
      part.push(line)
      length += line.length + 1
      objects += count
    }
  }
  yield part
  if (rest !== '') yield [rest]
}

/** Names the topics first, because anybody who may write a letter chooses where it goes. */
export function SendBack(props: {
  topic: string
  letters: readonly Shown[]
  onSent(places: readonly string[]): void
  onClose(): void
}) {
  const { topic, onSent, onClose } = props
  const [letters, setLetters] = useState(props.letters)
  const [reasons, setReasons] = useState<readonly string[]>([])
  const send = async () => {
    const places = letters.map(({ partition, offset }) => ({ partition, offset }))
    const { sent, unsent } = await request('POST /records/send-back', { topic, letters: places })
    const failed = new Set(unsent.map(placeOf))
    onSent(places.map(placeOf).filter(place => !failed.has(place)))
    if (unsent.length === 0) return toast(`Sent ${plural(sent, 'record')} back.`)
    // A second attempt must not repeat those that were sent.
    setLetters(letters.filter(letter => failed.has(placeOf(letter))))
    const byReason = [...Map.groupBy(unsent, ({ reason }) => reason)]
    setReasons([
      `Sent ${plural(sent, 'record')} back.`,
      ...byReason.map(([reason, { length }]) => `${formatCount(length)} failed: ${reason}.`),
    ])
    return false
  }
  return (
    <Dialog title="Send dead letters back" submit="Send back" onSubmit={send} onClose={onClose}>
      <ul class="records-targets">
        {[...Map.groupBy(letters, ({ letter }) => letter!.topic)].map(([target, { length }]) => (
          <li key={target}>
            {plural(length, 'record')} to <strong>{target}</strong>
          </li>
        ))}
      </ul>
      <p class="muted">
        Every group that consumes these topics will receive the records again. The dead letters remain in{' '}
        {topic}.
      </p>
      {reasons.length > 0 && (
        <Notice tone="bad">
          {reasons.map(reason => (
            <p key={reason}>{reason}</p>
          ))}
        </Notice>
      )}
    </Dialog>
  )
}
