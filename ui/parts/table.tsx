/** Tables, and the controls of a list that the broker filters, sorts and pages. Their state is in the view. */
import type { ComponentChildren } from 'preact'
import { setParameters, useView } from '../data/view.ts'
import { formatCount } from './format.ts'
import { Icon } from './icon.tsx'

const PAGE_ROWS = 50

export interface Column<Row> {
  readonly title: string
  cell(row: Row): ComponentChildren
  /** `number` aligns to the right, `actions` also hides the title, and `wide` takes the free width. */
  readonly kind?: 'number' | 'actions' | 'wide'
  /** Whether a phone leaves it out, to have room for the others. */
  readonly isMinor?: boolean
  /** The value of the view's parameter `sort` that sorts by this column. A second click puts `-` before it. */
  readonly sort?: string
}

export function Table<Row>(props: {
  label: string
  rows: readonly Row[]
  columns: readonly Column<Row>[]
  keyOf(row: Row): string | number
  /** Shown in place of a table without rows. */
  empty?: ComponentChildren
}) {
  const { label, rows, columns, keyOf, empty } = props
  if (rows.length === 0 && empty) return <>{empty}</>
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: users of a keyboard must be able to scroll a wide table
    <div class="table" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(column => (
              <Heading key={column.title} {...column} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={keyOf(row)}>
              {columns.map(({ title, kind, isMinor, cell }) => (
                <td key={title} class={kind} data-minor={isMinor}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

function Heading({ title, kind, isMinor, sort }: Omit<Column<unknown>, 'cell'>) {
  const current = useView().parameters.sort
  if (sort === undefined)
    return (
      <th class={kind} data-minor={isMinor}>
        {kind === 'actions' ? <span class="unseen">{title}</span> : title}
      </th>
    )
  const order = current === sort ? 'ascending' : current === `-${sort}` ? 'descending' : undefined
  // Users look for the largest numbers first.
  const isDescendingNext = order ? order === 'ascending' : kind === 'number'
  return (
    <th class={kind} data-minor={isMinor} aria-sort={order}>
      <button
        type="button"
        onClick={() => setParameters({ sort: isDescendingNext ? `-${sort}` : sort, skip: '' })}
      >
        {title}
      </button>
    </th>
  )
}

/** A cell with a smaller line below its content. Both are cut if they are long. */
export function TwoLines({ second, children }: { second: string; children: ComponentChildren }) {
  return (
    <div class="two-lines">
      <span class="clip">{children}</span>
      <small class="clip muted">{second}</small>
    </div>
  )
}

/** Returns the fields `LISTING` of a route's input, as `Filter` and `Pager` have set them. */
export function useListing(): { filter: string; skip: number; limit: number } {
  const { filter = '', skip } = useView().parameters
  return { filter, skip: /^\d{1,9}$/.test(skip ?? '') ? Number(skip) : 0, limit: PAGE_ROWS }
}

export function Filter({ label }: { label: string }) {
  return (
    <span class="filter">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={useListing().filter}
        onInput={event => setParameters({ filter: event.currentTarget.value, skip: '' })}
      />
    </span>
  )
}

export function Pager({ total }: { total: number }) {
  const { skip, limit } = useListing()
  if (total <= limit && skip === 0) return null
  const last = Math.min(total, skip + limit)
  return (
    <footer class="pager">
      <span class="muted">
        {formatCount(Math.min(total, skip + 1))}–{formatCount(last)} of {formatCount(total)}
      </span>
      <button
        type="button"
        disabled={skip === 0}
        onClick={() => setParameters({ skip: Math.max(0, skip - limit) || '' })}
      >
        Previous
      </button>
      <button type="button" disabled={last >= total} onClick={() => setParameters({ skip: last })}>
        Next
      </button>
    </footer>
  )
}
