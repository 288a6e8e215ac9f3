/** The form for a new fault. Its fields are in the view, so a link shares a fault with a colleague. */
import { change, type Output } from '../../data/api.ts'
import { describeFault, type FaultSpec } from '../../data/faults.ts'
import { useAction } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { type Parameters, setParameters, useView } from '../../data/view.ts'
import { Field, toast } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Card, Code, Notice } from '../../parts/layout.tsx'
import { codeOf } from './code.ts'

type Choices = Output<'GET /faults/choices'>
type Fields = Record<keyof typeof DEFAULTS, string>

const DELAY_MS = 2_000
const DEFAULTS = {
  api: 'Produce',
  kind: 'error',
  error: 'NOT_LEADER_OR_FOLLOWER',
  ms: '',
  when: 'before',
  topic: '',
  partition: '',
  clientId: '',
  times: '',
  broker: '',
}

const KINDS = { error: 'Error', delay: 'Delay', disconnect: 'Disconnect' }
const MOMENTS = { before: 'Before handling', after: 'After handling' }

const PRESETS: Record<string, Partial<Fields>> = {
  'Leader moved': {},
  'Not enough replicas': { error: 'NOT_ENOUGH_REPLICAS' },
  'Lost acknowledgement': { kind: 'disconnect', when: 'after', times: '1' },
  'Slow fetches': { api: 'Fetch', kind: 'delay' },
  Rebalance: { api: 'Heartbeat', error: 'REBALANCE_IN_PROGRESS', times: '1' },
  'Failing commits': { api: 'OffsetCommit', error: 'COORDINATOR_NOT_AVAILABLE' },
}

function fieldsOf(parameters: Parameters): Fields {
  const entries = Object.entries(DEFAULTS).map(([name, value]) => [name, parameters[name] ?? value])
  return Object.fromEntries(entries)
}

/** The broker checks the names, so they are only cast here. */
function specOf({ api, kind, error, ms, when, topic, partition, clientId, times }: Fields): FaultSpec {
  const effect =
    kind === 'delay'
      ? { kind, ms: numberOf(ms) ?? DELAY_MS }
      : kind === 'disconnect'
        ? { kind }
        : { kind: 'error', error }
  const options = {
    topic: topic || undefined,
    partition: numberOf(partition),
    clientId: clientId || undefined,
    times: numberOf(times),
    when: when === 'after' ? when : undefined,
  }
  return { api, effect, options } as FaultSpec
}

function numberOf(text: string): number | undefined {
  return text === '' ? undefined : Number(text)
}

export function NewFault({ choices }: { choices: Choices }) {
  const fields = fieldsOf(useView().parameters)
  const { isBusy, error, run } = useAction()
  const [spec, broker] = [specOf(fields), numberOf(fields.broker)]
  const inject = async () => {
    const { missed } = await change('POST /faults', { ...spec, broker })
    if (missed.length > 0) toast(`The fault was injected on only some brokers. ${missed.join(' ')}`, 'bad')
  }
  const submit = (event: Event) => {
    event.preventDefault()
    if (!isBusy) void run(inject)
  }
  const targets = broker === undefined ? choices.brokers : [broker]
  return (
    <Card title="New fault" about="Start from a preset, or choose any request and error.">
      <Presets fields={fields} />
      <form class="fault-form" onSubmit={submit}>
        <EffectFields fields={fields} choices={choices} />
        <ScopeFields fields={fields} choices={choices} />
        <div class="fault-preview">
          <div class="row">
            <div>
              <strong>{describeFault(spec)}.</strong>
              <p class="muted">This code injects the same fault in a test.</p>
            </div>
            {!session.value!.isReadOnly && (
              <button type="submit" class="primary" aria-busy={isBusy}>
                <Icon name="faults" /> Inject for five minutes
              </button>
            )}
          </div>
          {error && <Notice tone="bad">{error.message}</Notice>}
          <Code>{codeOf(spec, choices.brokers.length > 1 ? targets : undefined)}</Code>
        </div>
      </form>
    </Card>
  )
}

function Presets({ fields }: { fields: Fields }) {
  const { api, kind, error, when, times } = DEFAULTS
  return (
    <div class="row fault-presets">
      {Object.entries(PRESETS).map(([title, changes]) => {
        const preset = { api, kind, error, when, times, ...changes }
        const isChosen = Object.entries(preset).every(
          ([name, value]) => fields[name as keyof Fields] === value,
        )
        return (
          <button key={title} type="button" aria-pressed={isChosen} onClick={() => setParameters(preset)}>
            {title}
          </button>
        )
      })}
    </div>
  )
}

function bind(fields: Fields, name: keyof Fields) {
  const onInput = (event: Event) => setParameters({ [name]: (event.currentTarget as HTMLInputElement).value })
  return { value: fields[name], onInput }
}

function Choice(props: {
  label: string
  fields: Fields
  name: keyof Fields
  options: readonly (readonly [string, string])[]
}) {
  return (
    <Field label={props.label}>
      <select {...bind(props.fields, props.name)}>
        {props.options.map(([value, title]) => (
          <option key={value} value={value}>
            {title}
          </option>
        ))}
      </select>
    </Field>
  )
}

function EffectFields({ fields, choices }: { fields: Fields; choices: Choices }) {
  const named = (names: readonly string[]) => names.map(name => [name, name] as const)
  return (
    <div class="fault-fields fault-effect">
      <Choice label="Request" name="api" fields={fields} options={named(choices.apis)} />
      <Choice label="Effect" name="kind" fields={fields} options={Object.entries(KINDS)} />
      {fields.kind === 'error' && (
        <Choice label="Error" name="error" fields={fields} options={named(choices.errors)} />
      )}
      {fields.kind === 'delay' && (
        <Field label="Delay in milliseconds">
          <input type="number" min={1} max={60_000} placeholder={String(DELAY_MS)} {...bind(fields, 'ms')} />
        </Field>
      )}
      <Choice label="When" name="when" fields={fields} options={Object.entries(MOMENTS)} />
    </div>
  )
}

function ScopeFields({ fields, choices }: { fields: Fields; choices: Choices }) {
  const brokers = choices.brokers.map(id => [String(id), `Broker ${id}`] as const)
  return (
    <div class="fault-fields">
      <Field label="Topic">
        <input placeholder="All" {...bind(fields, 'topic')} />
      </Field>
      <Field label="Partition">
        <input type="number" min={0} placeholder="All" {...bind(fields, 'partition')} />
      </Field>
      <Field label="Client ID">
        <input placeholder="All" {...bind(fields, 'clientId')} />
      </Field>
      <Field label={brokers.length > 1 ? 'Times per broker' : 'Times'}>
        <input type="number" min={1} placeholder="No limit" {...bind(fields, 'times')} />
      </Field>
      {brokers.length > 1 && (
        <Choice label="Broker" name="broker" fields={fields} options={[['', 'All'], ...brokers]} />
      )}
    </div>
  )
}
