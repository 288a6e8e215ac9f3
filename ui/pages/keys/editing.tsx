/**
 * The dialogs that create, change and delete a key. Each write names the revision that the user has seen. So
 * it never replaces the change of somebody else, unless the user has seen that too and agrees.
 */
import { useState } from 'preact/hooks'
import { change, type Output } from '../../data/api.ts'
import type { Query } from '../../data/hooks.ts'
import { navigate, setParameters, useView } from '../../data/view.ts'
import { formatCount } from '../../parts/format.ts'
import { Dialog, DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Notice } from '../../parts/layout.tsx'
import { folderOf, spacedHex, type Value, ValueLine } from './parts.tsx'

type Key = Output<'GET /key'>
type Props = { name: string; seen: Key; now: Query<Key>; onClose(): void }

const contentsOf = (values: Values) => ({
  value: values('value'),
  encoding: values('encoding') as Value['encoding'],
})

export function CreateButton() {
  const { prefix = '' } = useView().parameters
  const create = async (values: Values) => {
    const [key, ttl] = [values('key'), values('ttl') === '' ? undefined : Number(values('ttl'))]
    await change('PUT /key', { key, ...contentsOf(values), revision: 0, ttl })
    toast('Key created.')
    navigate('keys', { prefix: folderOf(key) || undefined, key })
  }
  return (
    <DialogButton
      label="New key"
      icon="plus"
      kind="primary"
      title="New key"
      submit="Create"
      onSubmit={create}
    >
      <Field label="Key" hint="Use / to group keys into folders, and \x00 to \xff for raw bytes.">
        <input name="key" required spellcheck={false} defaultValue={folderOf(prefix)} />
      </Field>
      <ValueFields />
      <Field
        label="Time to live in seconds"
        hint="Attaches a lease, so that the key expires. Leave empty for a permanent key."
      >
        <input name="ttl" type="number" min={2} />
      </Field>
    </DialogButton>
  )
}

export function EditDialog({ name, seen, now, onClose }: Props) {
  const [revision, setRevision] = useState(seen.revision)
  const present = now.error?.error === 'KEY_NOT_FOUND' ? 0 : (now.data?.revision ?? revision)
  const save = async (values: Values) => {
    const saved = await change('PUT /key', { key: name, ...contentsOf(values), revision })
    toast(`Key saved at revision ${formatCount(saved.revision)}.`)
  }
  return (
    <Dialog title={`Edit ${name}`} submit="Save" isWide onSubmit={save} onClose={onClose}>
      <ValueFields value={seen.value} />
      {present !== revision && (
        <Notice tone="warn">
          <div class="keys-conflict">
            <strong>Someone else has {now.data ? 'changed' : 'deleted'} this key.</strong>
            {now.data && <ValueLine value={now.data.value} />}
            <button type="button" onClick={() => setRevision(present)}>
              {now.data ? 'Overwrite their value' : 'Recreate the key with my value'}
            </button>
          </div>
        </Notice>
      )}
    </Dialog>
  )
}

export function DeleteDialog({ name, seen, onClose }: Props) {
  const remove = async () => {
    await change('DELETE /key', { key: name, revision: seen.revision })
    toast('Key deleted.')
    setParameters({ key: '' })
  }
  return (
    <Dialog title="Delete this key?" submit="Delete" confirm={name} onSubmit={remove} onClose={onClose}>
      <p>Clients that watch this key are notified immediately.</p>
    </Dialog>
  )
}

function ValueFields({ value }: { value?: Value }) {
  const [encoding, setEncoding] = useState<string>(value?.encoding ?? 'utf8')
  return (
    <>
      <Field label="Value">
        <textarea
          name="value"
          rows={value ? 10 : 5}
          spellcheck={false}
          defaultValue={value?.encoding === 'hex' ? spacedHex(value.text) : value?.text}
        />
      </Field>
      <label class="row muted">
        Encoding
        <select name="encoding" value={encoding} onChange={event => setEncoding(event.currentTarget.value)}>
          <option value="utf8">Text</option>
          <option value="hex">Hexadecimal bytes</option>
        </select>
      </label>
    </>
  )
}
