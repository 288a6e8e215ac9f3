/** The frame around every page: the menu, the state of the connection, and the page that the view names. */
import type { ComponentType } from 'preact'
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { loginDemand, token } from './data/api.ts'
import { useLive, useQuery } from './data/hooks.ts'
import { interruption } from './data/live.ts'
import { session } from './data/session.ts'
import { useStore } from './data/store.ts'
import { theme, toggleTheme } from './data/theme.ts'
import { href, useView } from './data/view.ts'
import { Login, logOut, logo, Waiting } from './entrance.tsx'
import { ClosedService } from './pages/closed-service.tsx'
import { PAGES, type PageDefinition } from './pages/index.ts'
import { FaultBanner } from './parts/fault-banner.tsx'
import { Toasts } from './parts/forms.tsx'
import { Icon } from './parts/icon.tsx'
import { Empty, Loaded, Notice, Page } from './parts/layout.tsx'

export function Frame() {
  const demand = useStore(loginDemand)
  return demand ? <Login hasExpired={demand === 'expired'} /> : <Session />
}

function Session() {
  const { data, error } = useQuery('GET /session', {})
  session.value = data
  return data ? <Console /> : <Waiting error={error} />
}

function Console() {
  const { path, parameters } = useView()
  // This keeps the stream open on every page, so that each one notices a lost connection.
  useLive('GET /session', {}, 60_000)
  const problem = useStore(interruption)
  const page = pagesOfBroker().get(path)
  const listed = page?.under === undefined ? page : PAGES[page.under]
  const service = serviceOf(listed)
  const identity = JSON.stringify([path, page?.identity?.map(name => parameters[name])])
  const main = useRef<HTMLElement>(null)
  useLayoutEffect(() => scrollTo(0, 0), [path])
  const shown = useRef(identity)
  // The link that had the focus is gone, so a user of the keyboard would begin at the menu again.
  useLayoutEffect(() => {
    if (shown.current !== identity) main.current!.focus({ preventScroll: true })
    shown.current = identity
  }, [identity])
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current!.focus()}>
        Skip to content
      </button>
      <Menu key={path} current={page?.under ?? path} />
      <main ref={main} class="stack" tabIndex={-1}>
        {problem && (
          <Notice tone="bad">
            <strong>Disconnected:</strong> {problem.message}. Showing the last known state while reconnecting.
          </Notice>
        )}
        {session.value!.routes.includes('GET /faults') && <FaultBanner />}
        {service?.obstacle ? (
          <ClosedService title={listed!.menu!.title} service={service} />
        ) : (
          <Content key={identity} page={page} />
        )}
      </main>
      <Toasts />
    </>
  )
}

function pagesOfBroker(): Map<string, PageDefinition> {
  const { routes } = session.value!
  return new Map(Object.entries(PAGES).filter(([, { needs }]) => !needs || routes.includes(needs)))
}

function serviceOf(page: PageDefinition | undefined) {
  return session.value!.services.find(({ name }) => name === page?.service)
}

function Menu({ current }: { current: string }) {
  const { user, nodeId, isReadOnly } = session.value!
  const [isOpen, setOpen] = useState(false)
  const entries = [...pagesOfBroker()].flatMap(([path, page]) =>
    page.menu && serviceOf(page)?.isOn !== false ? [{ path, ...page.menu }] : [],
  )
  const otherTheme = useStore(theme) === 'dark' ? 'light' : 'dark'
  return (
    <aside class={isOpen ? 'menu open' : 'menu'}>
      <header>
        <a class="brand" href={href('')}>
          <img src={logo} alt="" /> Loggerhead
        </a>
        <button
          type="button"
          class="quiet"
          aria-label="Menu"
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name="menu" />
        </button>
      </header>
      <nav aria-label="Pages">
        {['Data', 'Insight', 'Operations'].map(section => (
          <div key={section}>
            <p>{section}</p>
            {entries
              .filter(entry => entry.section === section)
              .map(({ path, title, icon }) => (
                <a key={path} href={href(path)} aria-current={path === current ? 'page' : undefined}>
                  <Icon name={icon} />
                  {title}
                </a>
              ))}
          </div>
        ))}
      </nav>
      <footer>
        <div>
          <strong>{user === 'ANONYMOUS' ? 'Anonymous' : user}</strong>
          <span class="muted">
            Broker {nodeId}
            {isReadOnly && ' · read-only'}
          </span>
        </div>
        <button
          type="button"
          class="quiet"
          aria-label={`Switch to the ${otherTheme} theme`}
          onClick={toggleTheme}
        >
          <Icon name="theme" />
        </button>
        {token.value !== null && (
          <button
            type="button"
            class="quiet"
            aria-label="Log out"
            title="Log out"
            onClick={() => logOut('all')}
          >
            <Icon name="leave" />
          </button>
        )}
      </footer>
    </aside>
  )
}

function Content({ page }: { page: PageDefinition | undefined }) {
  const [loaded, setLoaded] = useState<{ default?: ComponentType; hasFailed?: true }>({})
  const [bug] = useErrorBoundary(reportError)
  useEffect(() => void page?.load().then(setLoaded, () => setLoaded({ hasFailed: true })), [page])
  if (!page)
    return (
      <Page title="Page not found">
        <Empty icon="search" title="There is no page at this URL">
          <a href={href('')}>Go to the overview</a>
        </Empty>
      </Page>
    )
  // After an upgrade, the broker no longer has the files that this tab knows.
  if (loaded.hasFailed || bug)
    return (
      <Page title="Cannot display this page">
        <Empty
          icon="warning"
          title={bug ? `Internal error: ${bug}` : 'The broker is down or has been upgraded'}
        >
          <button type="button" onClick={() => location.reload()}>
            Reload
          </button>
        </Empty>
      </Page>
    )
  return loaded.default ? <loaded.default /> : <Loaded query={{}}>{() => null}</Loaded>
}
