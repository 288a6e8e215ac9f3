/** The controls that choose which records the page shows, and how. Each of them only changes the address. */
import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useState } from 'preact/hooks'
import { useQuery } from '../../data/hooks.ts'
import { navigate, setParameters } from '../../data/view.ts'
import { Field } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { fieldsOf } from '../../parts/json-tokens.ts'
import type { Records } from './use-records.ts'
import { FORMATS, type RecordsView } from './view.ts'

const FIELDS_MAX = 60

export function Choice<Name extends string>(props: {
  value: Name
  options: Readonly<Partial<Record<Name, string>>>
  onChange(value: Name): void
  label?: string
}) {
  return (
    <select
      aria-label={props.label}
      value={props.value}
      onChange={event => props.onChange(event.currentTarget.value as Name)}
    >
      {Object.entries<string | undefined>(props.options).map(([name, title]) => (
        <option key={name} value={name}>
          {title}
        </option>
      ))}
    </select>
  )
}

function TopicField({ topic }: { topic: string }) {
  const list = useId()
  const [typed, setTyped] = useState<string>()
  const { data } = useQuery(
    'GET /topics',
    typed === undefined ? undefined : { filter: typed, internal: true },
  )
  return (
    <Field label="Topic">
      <input
        list={list}
        defaultValue={topic}
        placeholder="Topic name"
        autocomplete="off"
        spellcheck={false}
        onFocus={() => setTyped(typed ?? '')}
        onInput={event => setTyped(event.currentTarget.value)}
        onChange={event => navigate('records', { topic: event.currentTarget.value.trim() })}
      />
      <datalist id={list}>
        {data?.rows.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </Field>
  )
}

export function Controls({ view, records }: { view: RecordsView; records: Records }) {
  const { topic, partition } = view.selection
  // The choices stay while the next search begins.
  const [count, setCount] = useState(0)
  const known = records.progress?.cursor.length ?? count
  if (known !== count) setCount(known)
  const partitions = Array.from({ length: known }, (_, index) => [` ${index}`, String(index)])
  return (
    <div class="records-controls">
      <TopicField topic={topic} />
      <Field label="Partition">
        <Choice
          value={partition === undefined ? '' : ` ${partition}`}
          // With a space, a number keeps its place after "All".
          options={Object.fromEntries([['', 'All'], ...partitions])}
          onChange={choice => setParameters({ partition: choice.trim() })}
        />
      </Field>
      <OriginFields origin={view.origin} />
      <SearchForm selection={view.selection} onRepeat={records.restart} />
    </div>
  )
}

function OriginFields({ origin: { from, at = 0 } }: Pick<RecordsView, 'origin'>) {
  const options = { newest: 'Newest', oldest: 'Oldest', offset: 'Offset', time: 'Timestamp' }
  const anHourAgo = () => new Date(Date.now() - 3_600_000).toISOString().replace(/:\d\d\.\d+/, ':00')
  const choose = (choice: typeof from) =>
    setParameters({
      from: { newest: '', oldest: 'oldest', offset: '0', time: anHourAgo() }[choice],
      live: '',
    })
  const local = new Date(at).toLocaleString('sv-SE').replace(' ', 'T')
  return (
    <>
      <Field label="Start at">
        <Choice value={from} options={options} onChange={choose} />
      </Field>
      {from === 'offset' && (
        <Field label="Offset">
          <input
            type="number"
            min={0}
            key={at}
            defaultValue={at}
            onChange={event => setParameters({ from: event.currentTarget.value || 0 })}
          />
        </Field>
      )}
      {from === 'time' && (
        <Field label="Time">
          <input
            type="datetime-local"
            step={1}
            defaultValue={local}
            onChange={({ currentTarget: { value } }) =>
              Date.parse(value) >= 0 && setParameters({ from: new Date(value).toISOString() })
            }
          />
        </Field>
      )}
    </>
  )
}

function SearchForm({ selection, onRepeat }: Pick<RecordsView, 'selection'> & { onRepeat(): void }) {
  const [language, setLanguage] = useState(selection.filter ? 'filter' : 'text')
  const [phrase, setPhrase] = useState(selection.filter ?? selection.text ?? '')
  // A link or the browser's history may change the search too.
  useLayoutEffect(() => {
    setPhrase(selection.filter ?? selection.text ?? '')
    if (selection.filter || selection.text) setLanguage(selection.filter ? 'filter' : 'text')
  }, [selection.filter, selection.text])
  const submit = (event: Event) => {
    event.preventDefault()
    const [search, filter] = language === 'text' ? [phrase, ''] : ['', phrase]
    if (search === (selection.text ?? '') && filter === (selection.filter ?? '')) onRepeat()
    else setParameters({ search, filter })
  }
  return (
    <form class="records-search" onSubmit={submit}>
      <Field label="Search">
        <input
          type="search"
          class={language === 'text' ? undefined : 'mono'}
          value={phrase}
          maxLength={1_000}
          spellcheck={false}
          placeholder={
            language === 'text'
              ? 'Text in keys, values or headers'
              : 'value.total > 100 && headers["region"] == "eu"'
          }
          onInput={event => setPhrase(event.currentTarget.value)}
        />
      </Field>
      <Choice
        label="Search language"
        value={language}
        options={{ text: 'Text', filter: 'CEL' }}
        onChange={setLanguage}
      />
      <button type="submit">
        <Icon name="search" />
        Find
      </button>
    </form>
  )
}

export function DisplayMenus({ view, records }: { view: RecordsView; records: Records }) {
  const { display, fields, isLive } = view
  return (
    <>
      <Menu title="Columns">{() => <FieldChoices chosen={fields} rows={records.rows} />}</Menu>
      <Menu title="Format">
        {() => (
          <>
            <Field label="Show keys as">
              <Choice
                value={display.keyFormat}
                options={FORMATS}
                onChange={keys => setParameters({ keys })}
              />
            </Field>
            <Field label="Show values as">
              <Choice
                value={display.valueFormat}
                options={FORMATS}
                onChange={values => setParameters({ values })}
              />
            </Field>
            <label class="row">
              <input
                type="checkbox"
                checked={display.showsAborted}
                onChange={() => setParameters({ aborted: !display.showsAborted || '' })}
              />
              Show aborted records
            </label>
          </>
        )}
      </Menu>
      <button
        type="button"
        class={isLive ? 'records-live' : undefined}
        onClick={() => setParameters({ live: !isLive || '', from: '' })}
      >
        <Icon name={isLive ? 'pause' : 'play'} />
        {isLive ? 'Pause' : 'Live'}
      </button>
    </>
  )
}

function FieldChoices({ chosen, rows }: { chosen: readonly string[]; rows: Records['rows'] }) {
  // The list must not move under the pointer while a tail runs.
  const [paths] = useState(() => {
    const values = rows.slice(0, 50).flatMap(({ value }) => (value?.format === 'json' ? value.text : []))
    const found = values
      .flatMap(text => [...fieldsOf(text).keys().take(FIELDS_MAX)])
      .filter(path => /^.{1,200}$/.test(path))
    return [...new Set([...new Set(found).values().take(FIELDS_MAX), ...chosen])]
  })
  const toggle = (path: string) =>
    setParameters({
      columns: (chosen.includes(path) ? chosen.filter(one => one !== path) : [...chosen, path]).join('\n'),
    })
  if (paths.length === 0)
    return <p class="muted">Fields of JSON values can be shown as columns, but these records have none.</p>
  return (
    <div class="records-fields">
      {paths.map(path => (
        <label key={path} class="mono">
          <input type="checkbox" checked={chosen.includes(path)} onChange={() => toggle(path)} /> {path}
        </label>
      ))}
    </div>
  )
}

/** A button with a popover, which the browser closes on Escape or on a click elsewhere. */
function Menu({ title, children }: { title: string; children(): ComponentChildren }) {
  const id = useId()
  const [corner, setCorner] = useState<{ top: string; right: string }>()
  const place = (event: Event & { currentTarget: HTMLElement }) => {
    const { bottom, right } = event.currentTarget.getBoundingClientRect()
    const width = document.documentElement.clientWidth
    setCorner({ top: `${bottom + scrollY + 6}px`, right: `${Math.min(width - right, width - 272)}px` })
  }
  return (
    <>
      <button type="button" popovertarget={id} onClick={place}>
        {title}
      </button>
      <div
        id={id}
        popover="auto"
        class="records-menu"
        style={corner}
        onToggle={event => event.newState === 'closed' && setCorner(undefined)}
      >
        {corner && <div class="stack">{children()}</div>}
      </div>
    </>
  )
}
