/** The dialog that resets the offsets of a group. It commits exactly the offsets that its preview shows. */
import { useState } from 'preact/hooks'
import { change, type Input, type Output } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { ChangeButton, Dialog, Field, toast } from '../../parts/forms.tsx'
import { Loaded, Notice } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'

type Props = Pick<Output<'GET /group'>, 'topics' | 'size'> & { name: string }
type Move = Output<'GET /group/reset'>['moves'][number]
type Choice = Record<'topic' | 'partition' | 'by', string> & Pick<Input<'GET /group/reset'>, 'to'>

const TARGETS: Record<Choice['to'], { title: string; field?: string }> = {
  start: { title: 'Earliest' },
  end: { title: 'Latest' },
  time: { title: 'Timestamp', field: 'Local time' },
  offset: { title: 'Specific offset', field: 'Offset' },
  shift: { title: 'Shift by', field: 'Records (negative to rewind)' },
}

const COLUMNS: Column<Move>[] = [
  { title: 'Topic', kind: 'wide', cell: move => move.topic },
  { title: 'Partition', kind: 'number', cell: move => move.partition },
  { title: 'Current offset', kind: 'number', cell: move => formatCount(move.before) },
  { title: 'New offset', kind: 'number', cell: move => <strong>{formatCount(move.offset)}</strong> },
  {
    title: 'New lag',
    kind: 'number',
    isMinor: true,
    cell: move => formatCount(move.end - move.offset),
  },
]

export function ResetOffsets(props: Props) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <ChangeButton label="Reset offsets" onClick={() => setOpen(true)} />
      {isOpen && <ResetDialog {...props} onClose={() => setOpen(false)} />}
    </>
  )
}

function ResetDialog({ name, topics, size, onClose }: Props & { onClose(): void }) {
  const [choice, setChoice] = useState<Choice>({ topic: '', partition: '', to: 'start', by: '' })
  const input = inputOf(name, choice)
  const preview = useQuery('GET /group/reset', input)
  const submit = async () => {
    if (!preview.data?.moves.length || preview.isStale)
      throw new Error('Wait for the preview to show the new offsets.')
    const offsets = preview.data.moves.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    await change('PUT /group/offsets', { name, offsets })
    toast(`Reset the offsets of ${plural(offsets.length, 'partition')}.`)
  }
  return (
    <Dialog title="Reset offsets" submit="Reset" isWide onSubmit={submit} onClose={onClose}>
      <MembersWarning size={size} />
      <Fields topics={topics} choice={choice} onChange={changed => setChoice({ ...choice, ...changed })} />
      {input && <Loaded query={preview}>{({ moves }) => <Preview moves={moves} />}</Loaded>}
    </Dialog>
  )
}

/** Returns undefined while a field is incomplete. */
function inputOf(name: string, { topic, partition, to, by }: Choice): Input<'GET /group/reset'> | undefined {
  const place = { name, topic: topic || undefined, partition: partition ? Number(partition) : undefined, to }
  if (!TARGETS[to].field) return place
  const number = to === 'time' ? new Date(by).getTime() : Number(by || Number.NaN)
  return Number.isNaN(number) ? undefined : { ...place, by: number }
}

function Fields(props: { topics: readonly string[]; choice: Choice; onChange(to: Partial<Choice>): void }) {
  const { topics, choice, onChange } = props
  const { field } = TARGETS[choice.to]
  const type = choice.to === 'time' ? ({ type: 'datetime-local' } as const) : ({ type: 'number' } as const)
  return (
    <div class="fields">
      <Field label="Topic">
        <select value={choice.topic} onChange={event => onChange({ topic: event.currentTarget.value })}>
          <option value="">All</option>
          {topics.map(topic => (
            <option key={topic}>{topic}</option>
          ))}
        </select>
      </Field>
      <Field label="Partition">
        <input
          type="number"
          min={0}
          placeholder="All"
          onInput={event => onChange({ partition: event.currentTarget.value })}
        />
      </Field>
      <Field label="Reset to">
        <select
          value={choice.to}
          onChange={event => onChange({ to: event.currentTarget.value as Choice['to'], by: '' })}
        >
          {Object.entries(TARGETS).map(([to, { title }]) => (
            <option key={to} value={to}>
              {title}
            </option>
          ))}
        </select>
      </Field>
      {field && (
        <Field key={field} label={field}>
          <input {...type} required step={1} onInput={event => onChange({ by: event.currentTarget.value })} />
        </Field>
      )}
    </div>
  )
}

function Preview({ moves }: { moves: readonly Move[] }) {
  if (moves.length === 0) return <Notice>No partitions match this selection.</Notice>
  const shifts = moves.map(
    ({ before, start, end, offset }) => offset - Math.min(Math.max(before ?? 0, start), end),
  )
  const sumOf = (sign: number) => shifts.reduce((sum, shift) => sum + Math.max(0, sign * shift), 0)
  return (
    <>
      <div class="groups-preview">
        <Table
          label="Preview"
          rows={moves}
          columns={COLUMNS}
          keyOf={move => `${move.topic} ${move.partition}`}
        />
      </div>
      <Notice tone="accent">
        The group will reprocess <strong>{plural(sumOf(-1), 'record')}</strong> and skip{' '}
        <strong>{plural(sumOf(1), 'record')}</strong>.
      </Notice>
    </>
  )
}

export function MembersWarning({ size }: { size: number }) {
  if (size === 0) return null
  return <Notice tone="warn">The group has {plural(size, 'member')}. Stop all of its consumers first.</Notice>
}
