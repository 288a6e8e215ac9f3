/** The page of one subject. The view's `version` and `against` choose the two versions that it compares. */
import { change, type Output } from '../../data/api.ts'
import { useLive, useQuery } from '../../data/hooks.ts'
import { href, navigate, setParameters, useView } from '../../data/view.ts'
import { formatCount } from '../../parts/format.ts'
import { DialogButton, toast } from '../../parts/forms.tsx'
import { Card, Loaded, Page, Stats } from '../../parts/layout.tsx'
import { Table } from '../../parts/table.tsx'
import { Comparison } from './comparison.tsx'
import { RegisterButton } from './register.tsx'
import { FORMATS, MEANINGS, SettingsButton, StaleNotice, wordOf } from './settings.tsx'

type Subject = Output<'GET /subject'>
type Version = Output<'GET /subject/version'>

export default function SubjectPage() {
  const { name: subject = '', ...wanted } = useView().parameters
  const query = useLive('GET /subject', { subject })
  const { versions = [], deleted = [], settings } = query.data ?? {}
  const gone = new Set(deleted)
  const live = versions.filter(one => !gone.has(one))
  const named = (text: string | undefined) => versions.find(one => String(one) === text)
  const version = named(wanted.version) ?? live.at(-1) ?? versions.at(-1)
  const against =
    wanted.against === 'none' ? undefined : (named(wanted.against) ?? live.findLast(one => one < version!))
  const newer = useQuery('GET /subject/version', version === undefined ? undefined : { subject, version })
  const older = useQuery(
    'GET /subject/version',
    against === undefined ? undefined : { subject, version: against },
  )
  const actions = settings && (
    <>
      <DeleteButton subject={subject} isPermanent={live.length === 0} />
      <SettingsButton subject={subject} settings={settings} />
      <RegisterButton subject={subject} base={newer.data} />
    </>
  )
  return (
    <Page title={subject} parent={{ title: 'Schemas', href: href('schemas') }} actions={actions}>
      <Loaded query={query}>
        {data => (
          <>
            {!data.isCurrent && <StaleNotice />}
            <Figures {...data} shown={newer.data} />
            <Card
              title="Versions"
              actions={
                <>
                  <VersionChoice
                    label="Show"
                    name="version"
                    value={version}
                    versions={versions}
                    gone={gone}
                  />
                  <VersionChoice
                    label="Compare with"
                    name="against"
                    value={against}
                    versions={versions}
                    gone={gone}
                  />
                  <DeleteButton
                    subject={subject}
                    version={version}
                    isPermanent={gone.has(version!)}
                    isLast={versions.length === 1}
                  />
                </>
              }
            >
              <Loaded query={older.error && !older.data ? older : newer}>
                {one => <Comparison older={older.data} newer={one} />}
              </Loaded>
            </Card>
            {newer.data && <References {...newer.data} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Figures({ versions, deleted, settings, shown }: Subject & { shown: Version | undefined }) {
  const setting = (label: string, name: keyof typeof settings) => {
    const { value, isInherited } = settings[name]
    return {
      label: isInherited ? `${label} (default)` : label,
      value: wordOf(value),
      note: MEANINGS[name][value],
    }
  }
  const note = deleted.length > 0 && `and ${formatCount(deleted.length)} deleted`
  return (
    <Stats
      items={[
        { label: 'Format', value: shown ? FORMATS[shown.schemaType] : '–' },
        { label: 'Versions', value: formatCount(versions.length - deleted.length), note },
        setting('Compatibility', 'level'),
        setting('Mode', 'mode'),
      ]}
    />
  )
}

function VersionChoice(props: {
  label: string
  name: string
  value: number | undefined
  versions: number[]
  gone: Set<number>
}) {
  const { label, name, value, versions, gone } = props
  return (
    <label class="row muted schema-choice">
      {label}
      <select
        value={value ?? 'none'}
        onChange={event => setParameters({ against: '', [name]: event.currentTarget.value })}
      >
        {name === 'against' && <option value="none">None</option>}
        {versions.toReversed().map(one => (
          <option key={one} value={one}>
            Version {one}
            {gone.has(one) && ' (deleted)'}
          </option>
        ))}
      </select>
    </label>
  )
}

function References({ version, references, referrers }: Version) {
  const link = ({ subject, version }: Version['referrers'][number]) => (
    <a href={href('subject', { name: subject, version })}>{subject}</a>
  )
  const rows = [
    ...references.map(one => ({ ...one, relation: 'References' })),
    ...referrers.map(one => ({ ...one, name: '', relation: 'Referenced by' })),
  ]
  if (rows.length === 0) return null
  return (
    <Card title={`References of version ${version}`}>
      <Table
        label="References"
        rows={rows}
        keyOf={row => JSON.stringify(row)}
        columns={[
          { title: 'Relation', cell: ({ relation }) => relation },
          { title: 'Subject', kind: 'wide', cell: row => link(row) },
          { title: 'Name in the schema', cell: ({ name }) => <code class="clip">{name}</code> },
          { title: 'Version', kind: 'number', cell: row => row.version },
        ]}
      />
    </Card>
  )
}

/** Deletes a version, or without one the subject. */
function DeleteButton(props: { subject: string; version?: number; isPermanent: boolean; isLast?: boolean }) {
  const { subject, version, isPermanent, isLast = version === undefined } = props
  const label = `Delete ${version === undefined ? 'subject' : `version ${version}`}${isPermanent ? ' permanently' : ''}`
  const remove = async () => {
    await change('DELETE /subject', { subject, version, isPermanent })
    toast(`${version === undefined ? 'Subject' : 'Version'} deleted${isPermanent ? ' permanently' : ''}.`)
    if (isPermanent && isLast) navigate('schemas')
  }
  return (
    <DialogButton
      label={label}
      icon="trash"
      kind={version ? 'quiet' : undefined}
      title={`${label}?`}
      submit="Delete"
      confirm={subject}
      onSubmit={remove}
    >
      <p>
        {isPermanent
          ? 'Consumers will no longer be able to decode records written with it, unless another subject ' +
            'has the same schema. This cannot be undone.'
          : 'This is a soft delete. Consumers can still look up the schema by ID, and you can delete it ' +
            'permanently later.'}
      </p>
    </DialogButton>
  )
}
