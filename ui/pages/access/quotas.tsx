/** Lists, sets and removes the quotas of users, client ids and addresses. */
import { useState } from 'preact/hooks'
import { change, type Input, type Output } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { formatBytes, formatCount } from '../../parts/format.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Card, Empty, Loaded } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { Name } from './rule.tsx'

type Quota = Output<'GET /quotas'>['rows'][number]
type Entity = Input<'PUT /quotas'>['entity']

const perSecond = (value: number) => `${formatCount(value)}/s`
const BYTES = { unit: 'Bytes per second', format: (value: number) => `${formatBytes(value)}/s` }
const KINDS = new Map([
  ['producer_byte_rate', BYTES],
  ['consumer_byte_rate', BYTES],
  ['request_percentage', { unit: 'Percentage of broker time', format: (value: number) => `${value} %` }],
  ['controller_mutation_rate', { unit: 'Partitions created or deleted per second', format: perSecond }],
  ['connection_creation_rate', { unit: 'New connections per second', format: perSecond }],
])
const TYPES = new Map([
  ['user', 'User'],
  ['client-id', 'Client ID'],
  ['ip', 'IP address'],
] as const)

export function Quotas() {
  const listing = useListing()
  const quotas = useQuery('GET /quotas', listing)
  const actions = quotas.data && (
    <>
      <Filter label="Filter quotas" />
      <DialogButton
        label="Set quota"
        icon="plus"
        kind="primary"
        title="Set a quota"
        submit="Set"
        onSubmit={set}
      >
        <QuotaFields />
      </DialogButton>
    </>
  )
  const empty = (
    <Empty icon="clients" title={listing.filter ? 'No matching quotas' : 'No quotas'}>
      A quota limits how fast a user or client ID can produce or consume. Brokers throttle clients that exceed
      it.
    </Empty>
  )
  return (
    <Card title="Quotas" actions={actions}>
      <Loaded query={quotas}>
        {({ rows, total }) => (
          <>
            <Table
              label="Quotas"
              rows={rows}
              keyOf={quota => JSON.stringify(quota)}
              columns={COLUMNS}
              empty={empty}
            />
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

async function set(values: Values): Promise<void> {
  const entity = [...TYPES.keys()]
    .filter(type => values(type) !== '')
    .map(type => ({ type, name: values(type) === '*' ? null : values(type) }))
  if (entity.length === 0) throw new Error('Enter a user, a client ID or both.')
  await change('PUT /quotas', { entity, key: values('key'), value: Number(values('value')) })
  toast('Quota saved.')
}

function QuotaFields() {
  const [key, setKey] = useState('producer_byte_rate')
  const isOfAddress = key === 'connection_creation_rate'
  return (
    <>
      <Field label="Quota">
        <select name="key" value={key} onChange={event => setKey(event.currentTarget.value)}>
          {Array.from(KINDS.keys(), kind => (
            <option key={kind}>{kind}</option>
          ))}
        </select>
      </Field>
      <div class="fields">
        {[...TYPES]
          .filter(([type]) => (type === 'ip') === isOfAddress)
          .map(([type, label]) => (
            <Field key={type} label={label} hint="* sets the default.">
              <input name={type} required={isOfAddress} autocomplete="off" />
            </Field>
          ))}
      </div>
      <Field label={KINDS.get(key)!.unit} hint="The limit applies to each broker separately.">
        <input name="value" type="number" min="0" step="any" required />
      </Field>
    </>
  )
}

function Whom({ entity }: Pick<Quota, 'entity'>) {
  return (
    <span>
      {entity.map(({ type, name }, index) => (
        <span key={type}>
          {index > 0 && ' with '}
          {name === null ? (
            <em>any {type.replace('-', ' ')}</em>
          ) : (
            <>
              {type.replace('-', ' ')} <Name>{name}</Name>
            </>
          )}
        </span>
      ))}
    </span>
  )
}

const COLUMNS: Column<Quota>[] = [
  { title: 'Applies to', kind: 'wide', cell: quota => <Whom {...quota} /> },
  { title: 'Quota', cell: ({ key }) => <code>{key}</code> },
  {
    title: 'Limit per broker',
    kind: 'number',
    cell: ({ key, value }) => KINDS.get(key)?.format(value) ?? value,
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ entity, key }) => (
      <DialogButton
        label="Delete"
        name={`Delete ${key} of ${entity.map(({ name }) => name ?? 'the default').join(' with ')}`}
        kind="quiet"
        title="Delete this quota?"
        submit="Delete"
        onSubmit={() => change('PUT /quotas', { entity: entity as Entity, key, value: null })}
      >
        <p>
          <code>{key}</code> for <Whom entity={entity} />
        </p>
      </DialogButton>
    ),
  },
]
