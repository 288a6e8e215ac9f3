/** The dialogs that change a topic. Those that destroy records ask for its name. */
import { change } from '../../data/api.ts'
import { navigate } from '../../data/view.ts'
import { plural } from '../../parts/format.ts'
import { DialogButton, Field, toast } from '../../parts/forms.tsx'

export function AddPartitions({ name, count }: { name: string; count: number }) {
  return (
    <DialogButton
      label="Add partitions"
      title="Add partitions"
      submit="Add"
      onSubmit={async values => {
        const partitions = Number(values('partitions'))
        await change('PATCH /topic', { name, partitions })
        toast(`${name} now has ${plural(partitions, 'partition')}.`)
      }}
    >
      <p class="muted">
        Producers may then map existing keys to different partitions. The number of partitions cannot be
        reduced later.
      </p>
      <Field label="Total partitions" hint={`The topic currently has ${plural(count, 'partition')}.`}>
        <input name="partitions" type="number" required min={count + 1} defaultValue={count + 1} />
      </Field>
    </DialogButton>
  )
}

export function DeleteRecords({ name, count }: { name: string; count: number }) {
  return (
    <DialogButton
      label="Delete records"
      title="Delete records"
      submit="Delete"
      confirm={name}
      onSubmit={async values => {
        const numberIn = (field: string) => (values(field) === '' ? undefined : Number(values(field)))
        await change('DELETE /topic/records', {
          name,
          partition: numberIn('partition'),
          before: numberIn('before'),
        })
        toast('Records deleted.')
      }}
    >
      <p class="muted">
        This permanently deletes the oldest records. The topic is kept, and its offsets are not reset.
      </p>
      <div class="fields">
        <Field label="Partition">
          <input name="partition" type="number" min={0} max={count - 1} placeholder="All" />
        </Field>
        <Field label="Before offset">
          <input name="before" type="number" min={0} placeholder="All records" />
        </Field>
      </div>
    </DialogButton>
  )
}

export function DeleteTopic({ name }: { name: string }) {
  return (
    <DialogButton
      label="Delete topic"
      icon="trash"
      title="Delete the topic"
      submit="Delete"
      confirm={name}
      onSubmit={async () => {
        await change('DELETE /topic', { name })
        toast(`Topic ${name} deleted.`)
        navigate('topics')
      }}
    >
      <p class="muted">This deletes the topic’s records and settings, and all group offsets for it.</p>
    </DialogButton>
  )
}
