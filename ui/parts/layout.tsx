/** The parts of which every page is made. */
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Query } from '../data/hooks.ts'
import { hrefWith, useView } from '../data/view.ts'
import { Icon, type IconName } from './icon.tsx'

export type Tone = 'good' | 'warn' | 'bad' | 'accent' | 'plain'
type Children = { children?: ComponentChildren }

/** A page with its heading. `parent` leads back to the list from which the user came. */
export function Page(
  props: Children & {
    title: string
    about?: ComponentChildren
    parent?: { title: string; href: string }
    actions?: ComponentChildren
  },
) {
  const { title, about, parent, actions, children } = props
  useEffect(() => {
    document.title = `${title} · Loggerhead`
  }, [title])
  return (
    <>
      <header class="page-head">
        <div>
          {parent && (
            <a class="parent" href={parent.href}>
              {parent.title}
            </a>
          )}
          <h1>{title}</h1>
          {about && <p class="muted">{about}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </>
  )
}

/** A box. A table in it reaches its edges. */
export function Card(
  props: Children & { title?: string; about?: ComponentChildren; actions?: ComponentChildren },
) {
  const { title, about, actions, children } = props
  return (
    <section class="card">
      {(title || actions) && (
        <header>
          {title && (
            <div>
              <h2>{title}</h2>
              {about && <p class="muted">{about}</p>}
            </div>
          )}
          {actions && <div class="row">{actions}</div>}
        </header>
      )}
      {children}
    </section>
  )
}

/** A row of large figures. */
export function Stats({
  items,
}: {
  items: { label: string; value: ComponentChildren; note?: ComponentChildren; tone?: Tone }[]
}) {
  return (
    <dl class="stats">
      {items.map(({ label, value, note, tone }) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd class={`figure ${tone ?? ''}`}>{value}</dd>
          {note && <dd class="muted">{note}</dd>}
        </div>
      ))}
    </dl>
  )
}

/** Names with their values. A pair without a value is left out. */
export function Facts({ items }: { items: Record<string, ComponentChildren> }) {
  const known = Object.entries(items).filter(([, value]) => value !== undefined && value !== false)
  return (
    <dl class="facts">
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function Badge({ tone = 'plain', children }: Children & { tone?: Tone }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

/** A bar that shows a part of a whole. A figure beside it must say the same. */
export function Meter({ value, max, tone = 'accent' }: { value: number; max: number; tone?: Tone }) {
  return (
    <span class={`meter ${tone}`}>
      <span style={{ width: `${max > 0 ? Math.min(100, (100 * value) / max) : 0}%` }} />
    </span>
  )
}

/** A figure in a table, with a bar that compares it with those of the other rows. */
export function MeteredFigure({ children, ...meter }: Children & Parameters<typeof Meter>[0]) {
  return (
    <span class="metered">
      <Meter {...meter} />
      <span>{children}</span>
    </span>
  )
}

export function Notice({ tone = 'plain', children }: Children & { tone?: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      {tone !== 'plain' && tone !== 'accent' && <Icon name={tone === 'good' ? 'check' : 'warning'} />}
      <div>{children}</div>
    </div>
  )
}

/** Says why there is nothing to show, and what the user can do about it. */
export function Empty({ icon, title, children }: Children & { icon: IconName; title: string }) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      <div class="muted">{children}</div>
    </div>
  )
}

/** Code that the user can copy. */
export function Code({ children: text }: { children: string }) {
  const [isCopied, setCopied] = useState(false)
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setCopied(true),
      () => {},
    )
  return (
    <div class="code">
      <pre>{text}</pre>
      {/* Browsers have no clipboard for a page that comes from another machine without TLS. */}
      {navigator.clipboard && (
        <button type="button" class="quiet" aria-label="Copy" onClick={copy} onBlur={() => setCopied(false)}>
          <Icon name={isCopied ? 'check' : 'copy'} />
        </button>
      )}
    </div>
  )
}

/** Shows one of several sections. The parameter `tab` of the view chooses it, and the first is the default. */
export function Tabs({ tabs }: { tabs: Record<string, { title: string; show(): ComponentChildren }> }) {
  const names = Object.keys(tabs)
  const { tab } = useView().parameters
  const current = names.find(name => name === tab) ?? names[0]!
  return (
    <>
      <nav class="tabs" aria-label="Sections">
        {names.map(name => (
          <a
            key={name}
            href={hrefWith({ tab: name, filter: '', skip: '', sort: '' })}
            aria-current={name === current ? 'page' : undefined}
          >
            {tabs[name]!.title}
          </a>
        ))}
      </nav>
      <div class="stack" key={current}>
        {tabs[current]!.show()}
      </div>
    </>
  )
}

/** Shows the data of a query, or else that it is loading, refused, disconnected or has failed. */
export function Loaded<Data>({
  query,
  children,
}: {
  query: Query<Data>
  children(data: Data): ComponentChildren
}) {
  const { data, error } = query
  if (data !== undefined)
    return (
      <>
        {error && error.status !== 0 && (
          <Notice tone="warn">Showing the last known state: {error.message}</Notice>
        )}
        {children(data)}
      </>
    )
  if (error) return <Problem error={error} />
  return (
    <div class="loading" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  )
}

const TITLES: Readonly<Record<number, string>> = {
  0: 'No connection to the broker',
  403: 'Access denied',
  404: 'Not found',
  503: 'The cluster is currently unavailable',
}

export function Problem({ error }: { error: NonNullable<Query<never>['error']> }) {
  return (
    <div role="alert">
      <Empty
        icon={error.status === 403 ? 'access' : 'warning'}
        title={TITLES[error.status] ?? 'Something went wrong'}
      >
        <p class="sentence">{error.message}</p>
        {error.status !== 0 && <code>{error.error}</code>}
      </Empty>
    </div>
  )
}
