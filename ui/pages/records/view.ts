/** Reads what the page shows from its address, as the input of the routes. */
import type { Input, Output } from '../../data/api.ts'
import { useView } from '../../data/view.ts'

export type Shown = Output<'GET /record'>['record']
export type Bytes = NonNullable<Shown['value']>
export type Progress = NonNullable<Output<'POST /records/search'>['progress']>
export type RecordsView = ReturnType<typeof useRecordsView>
type Format = NonNullable<Input<'GET /record'>['valueFormat']>

export const FORMATS: Readonly<Record<Format, string>> = {
  auto: 'Auto-detect',
  text: 'Text',
  json: 'JSON',
  hex: 'Hex',
  schema: 'Schema',
}

export function placeOf({ partition, offset }: Pick<Shown, 'partition' | 'offset'>): string {
  return `${partition}:${offset}`
}

export function useRecordsView() {
  const {
    topic = '',
    partition,
    from = '',
    search,
    filter,
    keys,
    values,
    aborted,
    live,
    columns,
  } = useView().parameters
  const origin = originOf(from)
  return {
    selection: {
      topic,
      partition: /^\d+$/.test(partition ?? '') ? Number(partition) : undefined,
      text: search || undefined,
      filter: filter || undefined,
    },
    origin,
    display: { keyFormat: formatOf(keys), valueFormat: formatOf(values), showsAborted: aborted === 'true' },
    isSearch: Boolean(search || filter),
    isLive: live === 'true' && origin.from === 'newest',
    /** The paths of the fields that have their own columns. */
    fields: columns ? [...new Set(columns.split('\n'))] : [],
  }
}

/** `from` is empty, `oldest`, an offset, or a time in ISO 8601. */
function originOf(from: string): { from: 'newest' | 'oldest' | 'offset' | 'time'; at?: number } {
  if (/^\d+$/.test(from)) return { from: 'offset', at: Number(from) }
  if (Date.parse(from) >= 0) return { from: 'time', at: Date.parse(from) }
  return { from: from === 'oldest' ? from : 'newest' }
}

function formatOf(name = ''): Format {
  return Object.hasOwn(FORMATS, name) ? (name as Format) : 'auto'
}
