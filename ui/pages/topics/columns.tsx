/** The cells of a list of topics, which the overview shows too. */
import type { Output } from '../../data/api.ts'
import { href } from '../../data/view.ts'
import { formatBytes, formatCount, formatPartial } from '../../parts/format.ts'
import { Badge } from '../../parts/layout.tsx'

export type TopicRow = Output<'GET /topics'>['rows'][number]

export function TopicName({ name, isInternal, leaderless, underReplicated }: TopicRow) {
  return (
    <>
      <a href={href('topic', { name })}>{name}</a> {isInternal && <Badge>internal</Badge>}{' '}
      <Trouble {...{ leaderless, underReplicated }} />
    </>
  )
}

export function Trouble({ leaderless, underReplicated }: Pick<TopicRow, 'leaderless' | 'underReplicated'>) {
  if (leaderless > 0) return <Badge tone="bad">{formatCount(leaderless)} without a leader</Badge>
  return underReplicated > 0 ? (
    <Badge tone="warn">{formatCount(underReplicated)} under-replicated</Badge>
  ) : null
}

/** Shows bytes in a second. Nothing is a dash, so that the eye finds the rows with traffic. */
export function Rate({ bytes }: { bytes: number | undefined }) {
  return (
    <span class={bytes ? 'topics-rate' : 'topics-rate muted'}>{bytes ? `${formatBytes(bytes)}/s` : '–'}</span>
  )
}

/** Returns the size of a topic, or of all. Only the leader of a partition reports it. */
export function sizeText({ load, leaderless }: Pick<TopicRow, 'load' | 'leaderless'>): string {
  return formatPartial(load.bytes, leaderless > 0, formatBytes)
}

export function recordsText({ load, leaderless }: Pick<TopicRow, 'load' | 'leaderless'>): string {
  return formatPartial(load.records, leaderless > 0)
}
