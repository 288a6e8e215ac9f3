/**
 * Shows a schema, or two side by side with their differences marked. On a narrow screen, the two sides are one
 * column. Of a long schema, only the lines near a difference are shown at first.
 */
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Output } from '../../data/api.ts'
import { formatTime, plural } from '../../parts/format.ts'
import { JsonLine } from '../../parts/json-view.tsx'
import { Badge } from '../../parts/layout.tsx'
import { linesOf, type Pair, pairLines } from './lines.ts'

type Version = Output<'GET /subject/version'>

const UNFOLDED_ROWS_MAX = 60
const CONTEXT_ROWS = 3
const PAGE_ROWS = 1_000
/** The parts of Protobuf that have a colour: keywords, strings and numbers. */
const PROTOBUF =
  /(^\s*(?:syntax|edition|package|import|option|message|enum|oneof|repeated|optional|reserved)\b)|("[^"]*")|(\b\d+\b)/

export function Comparison({ older, newer }: { older: Version | undefined; newer: Version }) {
  const [isFolded, setFolded] = useState(true)
  const [limit, setLimit] = useState(PAGE_ROWS)
  const { left, right, pairs } = useMemo(() => {
    const [left, right] = [linesOf(older ?? newer), linesOf(newer)]
    return { left, right, pairs: pairLines(left, right) }
  }, [older, newer])
  const isNear = (at: number) =>
    pairs.slice(Math.max(0, at - CONTEXT_ROWS), at + CONTEXT_ROWS + 1).some(({ isSame }) => !isSame)
  const folds = older !== undefined && isFolded && pairs.length > UNFOLDED_ROWS_MAX
  // The first line of a fold stands for all of them.
  const rows = pairs.flatMap((pair, at): (Pair | number)[] =>
    !folds || isNear(at) ? [pair] : at === 0 || isNear(at - 1) ? [at] : [],
  )
  const noteOf = (side: 'left' | 'right', tone: string, verb: string) => {
    const count = pairs.filter(pair => !pair.isSame && pair[side] !== undefined).length
    return (
      count > 0 && (
        <span class={tone}>
          {plural(count, 'line')} {verb}
        </span>
      )
    )
  }
  return (
    <div class={older ? 'schema-text two' : 'schema-text'}>
      {older && <Heading {...older} note={noteOf('left', 'bad', 'removed')} />}
      <Heading {...newer} note={noteOf('right', 'good', 'added')} />
      {rows.slice(0, limit).map(row =>
        typeof row === 'number' ? (
          <button key={row} type="button" class="quiet" onClick={() => setFolded(false)}>
            Show unchanged lines
          </button>
        ) : (
          <>
            {older && <Line side="left" pair={row} lines={left} type={older.schemaType} />}
            <Line side="right" pair={row} lines={right} type={newer.schemaType} />
          </>
        ),
      )}
      {rows.length > limit && (
        <button type="button" class="quiet" onClick={() => setLimit(limit + PAGE_ROWS)}>
          Show more lines
        </button>
      )}
    </div>
  )
}

function Heading({ version, id, registeredAt, isDeleted, note }: Version & { note: ComponentChildren }) {
  return (
    <header class="row">
      <h3>Version {version}</h3>
      {isDeleted && <Badge tone="warn">Deleted</Badge>}
      <span class="muted">
        ID {id} · {formatTime(registeredAt)}
      </span>
      {note}
    </header>
  )
}

function Line({
  side,
  pair,
  lines,
  type,
}: {
  side: 'left' | 'right'
  pair: Pair
  lines: readonly string[]
  type: string
}) {
  const number = pair[side]
  if (number === undefined) return <div class="schema-line absent" />
  const text = lines[number]!
  const indent = text.length - text.trimStart().length
  const Text = pair.isSame ? 'span' : side === 'left' ? 'del' : 'ins'
  return (
    <div class={`schema-line ${side} ${pair.isSame ? 'same' : ''}`} data-number={number + 1}>
      <Text style={{ paddingLeft: `${Math.min(indent, 24) + 2}ch` }}>
        {type === 'PROTOBUF' ? (
          colouredProtobuf(text.trimStart())
        ) : (
          <JsonLine text={text.trimStart()} lengthMax={20_000} />
        )}
      </Text>
    </div>
  )
}

function colouredProtobuf(line: string) {
  const classes = [undefined, 'json-key', 'json-string', 'json-number']
  return line.split(PROTOBUF).map(
    (part, at) =>
      part && (
        <span key={at} class={classes[at % 4]}>
          {part}
        </span>
      ),
  )
}
