/** The settings of a topic, a group or a broker, each with its origin and a dialog that changes it. */
import { useState } from 'preact/hooks'
import { change, type Input, type Output } from '../data/api.ts'
import { useQuery } from '../data/hooks.ts'
import { formatBytes, formatDuration } from './format.ts'
import { DialogButton, Field, toast } from './forms.tsx'
import { Badge, Card, Empty, Loaded } from './layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from './table.tsx'

type Resource = Input<'GET /configs'>
type Config = Output<'GET /configs'>['configs'][number]

const ORIGINS: Readonly<Record<string, string>> = {
  topic: 'This topic',
  group: 'This group',
  broker: 'This broker',
  'all brokers': 'All brokers',
  start: 'Startup configuration',
}

/** `name` is the id of a broker, or empty for the values that all brokers share. */
export function ConfigTable(resource: Resource) {
  const query = useQuery('GET /configs', { type: resource.type, name: resource.name })
  const { filter, skip, limit } = useListing()
  const rankOf = (config: Config) => (isOwn(config, resource) ? 0 : config.isDefault ? 2 : 1)
  return (
    <Card
      title="Settings"
      about="Overridden settings are listed first."
      actions={<Filter label="Filter settings" />}
    >
      <Loaded query={query}>
        {({ configs }) => {
          const found = configs
            .filter(({ name }) => name.includes(filter.toLowerCase()))
            .sort((a, b) => rankOf(a) - rankOf(b) || a.name.localeCompare(b.name))
          return (
            <>
              <Table
                label="Settings"
                rows={found.slice(skip, skip + limit)}
                keyOf={({ name }) => name}
                columns={columnsOf(resource)}
                empty={
                  <Empty icon="search" title={filter ? 'No matching settings' : 'No settings overridden'} />
                }
              />
              <Pager total={found.length} />
            </>
          )
        }}
      </Loaded>
    </Card>
  )
}

function columnsOf(resource: Resource): Column<Config>[] {
  return [
    { title: 'Setting', cell: ({ name }) => <code>{name}</code> },
    { title: 'Value', kind: 'wide', cell: config => <Value {...config} /> },
    {
      title: 'Source',
      cell: config =>
        config.isDefault ? (
          <span class="muted">Default</span>
        ) : (
          <Badge tone={isOwn(config, resource) ? 'accent' : 'plain'}>
            {ORIGINS[config.source] ?? config.source}
          </Badge>
        ),
    },
    {
      title: 'Actions',
      kind: 'actions',
      cell: config => !config.isReadOnly && <Edit config={config} resource={resource} />,
    },
  ]
}

function isOwn({ source }: Config, { type, name }: Resource): boolean {
  return source === (name === '' ? 'all brokers' : type)
}

function Value({ name, value, isSensitive }: Config) {
  if (isSensitive || !value) return <span class="muted">{isSensitive ? 'secret' : 'none'}</span>
  return (
    <span class="row">
      <code>{value}</code> <span class="muted">{meaningOf(name, value)}</span>
    </span>
  )
}

/** Returns `7 d` for `retention.ms=604800000`. A value stays a text, so that it keeps all its digits. */
function meaningOf(name: string, value: string): string | undefined {
  if (value === '9223372036854775807' || (value === '-1' && /retention\.(?:ms|bytes)$/.test(name)))
    return 'no limit'
  if (!/^\d{4,}$/.test(value)) return undefined
  if (name.endsWith('.ms')) return formatDuration(Number(value))
  return name.endsWith('.bytes') ? formatBytes(Number(value)) : undefined
}

function Edit({ config, resource }: { config: Config; resource: Resource }) {
  const { type, name } = resource
  return (
    <DialogButton
      label="Edit"
      name={`Edit ${config.name}`}
      kind="quiet"
      title={config.name}
      submit="Save"
      onSubmit={async values => {
        const value = values('inherits') ? null : values('value')
        await change('PATCH /configs', { type, name, setting: config.name, value })
        toast(`${config.name} updated.`)
      }}
    >
      <EditFields config={config} mayInherit={isOwn(config, resource)} />
    </DialogButton>
  )
}

function EditFields({ config, mayInherit }: { config: Config; mayInherit: boolean }) {
  const [value, setValue] = useState(config.value ?? '')
  const [inherits, setInherits] = useState(false)
  return (
    <>
      {config.documentation && <p class="muted">{config.documentation}</p>}
      <Field label="Value" hint={meaningOf(config.name, value)}>
        <input
          name="value"
          {...(config.isSensitive ? ({ type: 'password' } as const) : ({ type: 'text' } as const))}
          autocomplete="off"
          // The field of a secret begins empty, and saving that would erase the secret.
          required={config.isSensitive}
          disabled={inherits}
          value={value}
          onInput={event => setValue(event.currentTarget.value)}
        />
      </Field>
      {mayInherit && (
        <label>
          <input
            type="checkbox"
            name="inherits"
            onChange={event => setInherits(event.currentTarget.checked)}
          />{' '}
          Use the inherited value
        </label>
      )}
    </>
  )
}
