/**
 * The dialog that sends a record: a new one, or a copy of another. It sends only the parts that the user has
 * edited, and the broker copies the others from the log.
 */
import { useMemo, useState } from 'preact/hooks'
import { change, type Input, type Output } from '../../data/api.ts'
import { Dialog, Field, type Values } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { indentJson } from '../../parts/json-tokens.ts'
import { Choice } from './controls.tsx'
import type { Bytes, Shown } from './view.ts'

interface Draft {
  readonly as: 'text' | 'hex' | 'schema' | 'null' | 'unchanged'
  readonly text: string
  /** Whether the lines of the original end with CR LF. A browser's field knows only LF. */
  readonly isCrlf?: boolean
}

interface HeaderDraft {
  readonly key: Draft
  readonly value: Draft
}

const BLANK: Draft = { as: 'text', text: '' }
const NULL: Draft = { as: 'null', text: '' }
const UNCHANGED: Draft = { as: 'unchanged', text: '' }
const PLAIN = { text: 'Text', hex: 'Hex', null: 'Null' }

export function Compose(props: {
  topic: string
  original?: Shown | undefined
  onSent(place: Output<'POST /records'>): void
  onClose(): void
}) {
  const { topic, original, onSent, onClose } = props
  const [first] = useState(() => draftsOf(original))
  const [drafts, setDrafts] = useState(first)
  const submit = async (values: Values) => {
    const target = values('topic')
    const contentsOf = (part: 'key' | 'value'): Input<'POST /records'>['key'] => {
      const { as, text } = drafts[part]
      const [subject, message] = [values(`${part}-subject`), values(`${part}-message`)]
      const keepsSchema = !subject && !message
      const isAsBefore = original && keepsSchema && as === first[part].as && text === first[part].text
      if (as === 'unchanged' || isAsBefore) return undefined
      if (as !== 'schema') return plainOf(drafts[part])
      if (keepsSchema && original?.[part]?.schema) return { as, text }
      return { as, text, subject: subject || `${target}-${part}`, message: message || undefined }
    }
    const headers = drafts.headers === first.headers ? undefined : drafts.headers
    const place = await change('POST /records', {
      topic: target,
      partition: values('partition') === '' ? undefined : Number(values('partition')),
      key: contentsOf('key'),
      value: contentsOf('value'),
      headers: headers?.map(({ key, value }) => ({ key: plainOf(key)!, value: plainOf(value) })),
      original: original && { topic, partition: original.partition, offset: original.offset },
    })
    onSent(place)
  }
  return (
    <Dialog
      isWide
      title={original ? 'Edit and resend' : 'Send a record'}
      submit="Send"
      onSubmit={submit}
      onClose={onClose}
    >
      <div class="fields">
        <Field label="Topic">
          <input name="topic" defaultValue={topic} required spellcheck={false} />
        </Field>
        <Field label="Partition">
          <input
            name="partition"
            type="number"
            min={0}
            placeholder={original ? 'Unchanged if topic and key are the same' : 'Determined by the key'}
          />
        </Field>
      </div>
      {(['key', 'value'] as const).map(part => (
        <PartEditor
          key={part}
          {...{ topic, part }}
          was={original?.[part]}
          draft={drafts[part]}
          onChange={draft => setDrafts({ ...drafts, [part]: draft })}
        />
      ))}
      <HeadersEditor headers={drafts.headers} onChange={headers => setDrafts({ ...drafts, headers })} />
    </Dialog>
  )
}

function draftsOf(original: Shown | undefined): {
  key: Draft
  value: Draft
  headers: readonly HeaderDraft[] | undefined
} {
  if (!original) return { key: NULL, value: BLANK, headers: [] }
  const headers = original.headers.map(({ key, value }) => ({
    key: draftOf(key, 'line'),
    value: draftOf(value, 'line'),
  }))
  const isWhole =
    headers.length === original.headerCount &&
    headers.every(({ key, value }) => key.as === 'text' && value.as !== 'unchanged')
  return {
    key: draftOf(original.key),
    value: draftOf(original.value),
    headers: isWhole ? headers : undefined,
  }
}

/** Returns a draft that its field keeps byte for byte. */
function draftOf(bytes: Bytes | null, field: 'line' | 'lines' = 'lines'): Draft {
  if (!bytes) return NULL
  if (bytes.isCut) return UNCHANGED
  if (bytes.schema) return { as: 'schema', text: indentJson(bytes.text) }
  const { format, text } = bytes
  if (format === 'hex') return { as: 'hex', text }
  const encoded = new TextEncoder().encode(text)
  // The user has demanded a text of bytes that are none.
  if (encoded.length !== bytes.bytes) return UNCHANGED
  if (!(field === 'line' ? /[\r\n]/ : /\r/).test(text)) return { as: 'text', text }
  if (field === 'lines' && !/\r(?!\n)|(?<!\r)\n/.test(text))
    return { as: 'text', text: text.replaceAll('\r', ''), isCrlf: true }
  return { as: 'hex', text: Array.from(encoded, byte => byte.toString(16).padStart(2, '0')).join('') }
}

function plainOf({ as, text, isCrlf }: Draft) {
  if (as === 'text' && isCrlf) return { as, text: text.replaceAll('\n', '\r\n') }
  return as === 'text' || as === 'hex' ? { as, text } : null
}

/** Typing into a part that has no text makes it a text. */
function typed({ as, isCrlf }: Draft, text: string): Draft {
  return { as: as === 'null' || as === 'unchanged' ? 'text' : as, text, isCrlf }
}

function chosen({ text }: Draft, as: Draft['as']): Draft {
  return { as, text: as === 'null' || as === 'unchanged' ? '' : text }
}

function PartEditor(props: {
  topic: string
  part: 'key' | 'value'
  was: Bytes | null | undefined
  draft: Draft
  onChange(draft: Draft): void
}) {
  const { topic, part, was, draft, onChange } = props
  const title = part === 'key' ? 'Key' : 'Value'
  const isFixed = useMemo(() => draftOf(was ?? null) === UNCHANGED, [was])
  const options = { ...(isFixed && { unchanged: 'Unchanged' }), ...PLAIN, schema: 'JSON with a schema' }
  const placeholders: Partial<Record<Draft['as'], string>> = {
    null: part === 'key' ? 'null' : 'null (a tombstone, which deletes the key in a compacted topic)',
    unchanged: `The ${part} ${was?.isCut ? 'is too large to edit' : 'is not valid text'} and will be sent unchanged.`,
  }
  return (
    <div class="records-editor">
      <Field label={title}>
        <textarea
          rows={part === 'key' ? 1 : 9}
          value={draft.text}
          placeholder={placeholders[draft.as]}
          spellcheck={false}
          onInput={event => onChange(typed(draft, event.currentTarget.value))}
        />
      </Field>
      <Choice
        label={`Format of the ${part}`}
        value={draft.as}
        options={options}
        onChange={as => onChange(chosen(draft, as))}
      />
      {draft.as === 'schema' && (
        <div class="fields">
          <Field label={`Subject of the ${part}`}>
            <input
              name={`${part}-subject`}
              placeholder={was?.schema ? `Schema ${was.schema.id} (unchanged)` : `${topic}-${part}`}
            />
          </Field>
          {(was?.schema?.type ?? 'PROTOBUF') === 'PROTOBUF' && (
            <Field label="Protobuf message">
              <input name={`${part}-message`} placeholder={was?.schema ? 'Unchanged' : 'First message'} />
            </Field>
          )}
        </div>
      )}
    </div>
  )
}

function HeadersEditor({
  headers,
  onChange,
}: {
  headers: readonly HeaderDraft[] | undefined
  onChange(headers: readonly HeaderDraft[]): void
}) {
  if (!headers) return <p class="muted">The headers cannot be edited here and will be sent unchanged.</p>
  return (
    <div class="records-part">
      {headers.length > 0 && <h3>Headers</h3>}
      {headers.map(({ key, value }, index) => {
        const set = (header: Partial<HeaderDraft>) => onChange(headers.with(index, { key, value, ...header }))
        const name = `header ${index + 1}`
        return (
          <div key={index} class="records-header">
            <input
              class="mono"
              aria-label={`Name of ${name}`}
              placeholder="Name"
              value={key.text}
              onInput={event => set({ key: typed(key, event.currentTarget.value) })}
            />
            <input
              class="mono"
              aria-label={`Value of ${name}`}
              placeholder={value.as === 'null' ? 'null' : 'Value'}
              value={value.text}
              onInput={event => set({ value: typed(value, event.currentTarget.value) })}
            />
            <Choice
              label={`Format of ${name}`}
              value={value.as}
              options={PLAIN}
              onChange={as => set({ value: chosen(value, as) })}
            />
            <button
              type="button"
              class="quiet"
              aria-label={`Remove ${name}`}
              onClick={() => onChange(headers.toSpliced(index, 1))}
            >
              <Icon name="close" />
            </button>
          </div>
        )
      })}
      <div>
        <button
          type="button"
          class="quiet"
          onClick={() => onChange([...headers, { key: BLANK, value: BLANK }])}
        >
          <Icon name="plus" />
          Add a header
        </button>
      </div>
    </div>
  )
}
