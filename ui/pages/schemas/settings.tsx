/** The compatibility level and the mode of a subject or of the whole registry: their words, and their dialog. */
import { useState } from 'preact/hooks'
import { change, type Output } from '../../data/api.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Notice } from '../../parts/layout.tsx'

type Settings = Output<'GET /subject'>['settings']

export const FORMATS = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' } as const

export const MEANINGS: Readonly<Record<keyof Settings, Readonly<Record<string, string>>>> = {
  level: {
    BACKWARD: 'A new version can read data written with the previous one.',
    BACKWARD_TRANSITIVE: 'A new version can read data written with all earlier ones.',
    FORWARD: 'The previous version can read data written with a new one.',
    FORWARD_TRANSITIVE: 'All earlier versions can read data written with a new one.',
    FULL: 'Backward and forward compatible with the previous version.',
    FULL_TRANSITIVE: 'Backward and forward compatible with all earlier versions.',
    NONE: 'Compatibility is not checked.',
  },
  mode: {
    READWRITE: 'New versions are accepted.',
    READONLY: 'Nothing can be registered or deleted.',
    READONLY_OVERRIDE: 'Nothing can be registered or deleted, regardless of subject settings.',
    IMPORT: 'New versions specify their own IDs.',
  },
}

/** Returns `Backward transitive` for `BACKWARD_TRANSITIVE`. */
export function wordOf(constant: string): string {
  const words = constant
    .toLowerCase()
    .replace('_', ' ')
    .replace(/^read(?=\w)/, 'read-')
  return words[0]!.toUpperCase() + words.slice(1)
}

/** The subject `''` means the defaults. */
export function SettingsButton({ subject, settings }: { subject: string; settings: Settings }) {
  const present = (name: keyof Settings) => (settings[name].isInherited ? '' : settings[name].value)
  const save = async (values: Values) => {
    const changed = (name: keyof Settings) =>
      values(name) === present(name) ? undefined : values(name) || null
    await change('PUT /subject/settings', { subject, level: changed('level'), mode: changed('mode') })
    toast('Settings saved.')
  }
  const title = subject === '' ? 'Defaults' : 'Settings'
  return (
    <DialogButton
      label={title}
      title={`${title} for ${subject || 'all subjects'}`}
      submit="Save"
      onSubmit={save}
    >
      <Choice label="Compatibility" name="level" first={present('level')} canInherit={subject !== ''} />
      <Choice label="Mode" name="mode" first={present('mode')} canInherit={subject !== ''} />
    </DialogButton>
  )
}

function Choice(props: { label: string; name: keyof Settings; first: string; canInherit: boolean }) {
  const { label, name, first, canInherit } = props
  const [value, setValue] = useState(first)
  return (
    <Field label={label} hint={MEANINGS[name][value] ?? 'The subject uses the registry’s default.'}>
      <select name={name} value={value} onChange={event => setValue(event.currentTarget.value)}>
        {canInherit && <option value="">Default</option>}
        {Object.keys(MEANINGS[name]).map(one => (
          <option key={one} value={one}>
            {wordOf(one)}
          </option>
        ))}
      </select>
    </Field>
  )
}

export function StaleNotice() {
  return (
    <Notice tone="warn">
      The leader of <code>_schemas</code> is not responding. Showing this broker’s local copy. Changes will
      fail.
    </Notice>
  )
}
