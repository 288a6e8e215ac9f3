/** The dialog that checks and registers a schema. If the registry refuses it, the dialog lists the reasons. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { ApiError, change, type Input, type Output, request } from '../../data/api.ts'
import { useAction } from '../../data/hooks.ts'
import { navigate } from '../../data/view.ts'
import { plural } from '../../parts/format.ts'
import { ChangeButton, Dialog, Field, toast } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Notice } from '../../parts/layout.tsx'
import { linesOf } from './lines.ts'
import { FORMATS } from './settings.tsx'

type Proposal = Required<Input<'POST /subject/versions'>>
type Verdict = Output<'POST /subject/check'>
type Props = { subject?: string; base?: Output<'GET /subject/version'> }

const EXAMPLES = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
  JSON: '{"type": "object", "properties": {"id": {"type": "integer"}}}',
  PROTOBUF: 'syntax = "proto3";\nmessage Order { int64 id = 1; }',
}

/** With a subject, the dialog makes a new version of it, and begins with the text of `base`. */
export function RegisterButton(props: Props) {
  const [isOpen, setOpen] = useState(false)
  const label = props.subject === undefined ? 'Register a schema' : 'New version'
  return (
    <>
      <ChangeButton label={label} icon="plus" kind="primary" onClick={() => setOpen(true)} />
      {isOpen && <Register {...props} title={label} onClose={() => setOpen(false)} />}
    </>
  )
}

function Register({ subject, base, title, onClose }: Props & { title: string; onClose(): void }) {
  const [proposal, setProposal] = useState<Proposal>(() => ({
    subject: subject ?? '',
    schemaType: base?.schemaType ?? 'AVRO',
    schema: base ? linesOf(base).join('\n') : '',
    references: base?.references ?? [],
  }))
  const [checked, setChecked] = useState<{ proposal: Proposal; verdict: Verdict }>()
  const checking = useAction()
  const edit = (changes: Partial<Proposal>) => setProposal(last => ({ ...last, ...changes }))
  const check = async () => setChecked({ proposal, verdict: await request('POST /subject/check', proposal) })
  const register = async () => {
    try {
      toast(`Schema registered with ID ${(await change('POST /subject/versions', proposal)).id}.`)
      return navigate('subject', { name: proposal.subject })
    } catch (error) {
      if (!(error instanceof ApiError) || error.error !== 'INCOMPATIBLE_SCHEMA') throw error
      await check()
      return false
    }
  }
  return (
    <Dialog
      title={subject ? `${title} of ${subject}` : title}
      submit="Register"
      isWide
      onSubmit={register}
      onClose={onClose}
    >
      <SchemaFields proposal={proposal} hasSubject={subject === undefined} edit={edit} />
      <References references={proposal.references} onChange={references => edit({ references })} />
      <div class="row">
        <button
          type="button"
          aria-busy={checking.isBusy}
          onClick={({ currentTarget }) => currentTarget.form!.reportValidity() && checking.run(check)}
        >
          <Icon name="check" /> Check
        </button>
        <button
          type="button"
          class="quiet"
          onClick={() =>
            edit({ references: [...proposal.references, { name: '', subject: '', version: 1 }] })
          }
        >
          <Icon name="plus" /> Add a reference
        </button>
      </div>
      {checking.error && <Notice tone="bad">{checking.error.message}</Notice>}
      {checked?.proposal === proposal && <Reasons {...checked.verdict} />}
    </Dialog>
  )
}

function SchemaFields(props: {
  proposal: Proposal
  hasSubject: boolean
  edit(changes: Partial<Proposal>): void
}) {
  const {
    proposal: { subject, schemaType, schema },
    hasSubject,
    edit,
  } = props
  return (
    <>
      <div class="fields">
        {hasSubject && (
          <Field label="Subject">
            <input
              required
              placeholder="orders-value"
              value={subject}
              onInput={event => edit({ subject: event.currentTarget.value })}
            />
          </Field>
        )}
        <Field label="Format">
          <select
            value={schemaType}
            onChange={event => edit({ schemaType: event.currentTarget.value as typeof schemaType })}
          >
            {Object.entries(FORMATS).map(([type, name]) => (
              <option key={type} value={type}>
                {name}
              </option>
            ))}
          </select>
        </Field>
      </div>
      <Field label="Definition">
        <textarea
          required
          rows={13}
          spellcheck={false}
          placeholder={EXAMPLES[schemaType]}
          value={schema}
          onInput={event => edit({ schema: event.currentTarget.value })}
        />
      </Field>
    </>
  )
}

function References({
  references,
  onChange,
}: Pick<Proposal, 'references'> & { onChange(all: Proposal['references']): void }) {
  return references.map((reference, at) => {
    const set = (changes: Partial<typeof reference>) =>
      onChange(references.with(at, { ...reference, ...changes }))
    return (
      <fieldset key={at} class="schema-reference" aria-label={`Reference ${at + 1}`}>
        <Field label="Name in the schema">
          <input
            required
            value={reference.name}
            onInput={event => set({ name: event.currentTarget.value })}
          />
        </Field>
        <Field label="Referenced subject">
          <input
            required
            value={reference.subject}
            onInput={event => set({ subject: event.currentTarget.value })}
          />
        </Field>
        <Field label="Version">
          <input
            required
            type="number"
            min={1}
            value={reference.version || ''}
            onInput={event => set({ version: Number(event.currentTarget.value) })}
          />
        </Field>
        <button
          type="button"
          class="quiet"
          aria-label="Remove"
          onClick={() => onChange(references.toSpliced(at, 1))}
        >
          <Icon name="close" />
        </button>
      </fieldset>
    )
  })
}

function Reasons({ reasons, total }: Verdict) {
  const shown = useRef<HTMLDivElement>(null)
  useEffect(() => shown.current?.scrollIntoView({ block: 'nearest' }), [reasons])
  if (total === 0) return <Notice tone="good">The schema is valid and compatible with the subject.</Notice>
  const { version } = reasons[0]!
  return (
    <div ref={shown}>
      <Notice tone="bad">
        <strong>
          {version ? `This schema is incompatible with version ${version}` : 'This schema is invalid'}
        </strong>
        <ul class="schema-reasons">
          {reasons.map(({ advice, kind, place }, at) => (
            <li key={at}>
              <p class="sentence">
                {advice.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}
              </p>
              {kind && (
                <code class="muted">
                  {kind} at {place}
                </code>
              )}
            </li>
          ))}
          {total > reasons.length && <li>{plural(total - reasons.length, 'more reason')}</li>}
        </ul>
      </Notice>
    </div>
  )
}
