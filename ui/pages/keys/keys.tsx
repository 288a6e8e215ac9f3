/**
 * The page Keys. The store has its own users and roles. So the page may ask for a login although the console
 * has none, and it shows leases, watchers and regions only to the role root.
 */
import { changes, type Output, request, storeToken } from '../../data/api.ts'
import { useAction, useLive } from '../../data/hooks.ts'
import { useView } from '../../data/view.ts'
import { logOut } from '../../entrance.tsx'
import { formatBytes, formatCount } from '../../parts/format.ts'
import { Field } from '../../parts/forms.tsx'
import { Card, Code, Empty, Loaded, Notice, Page, Stats, Tabs } from '../../parts/layout.tsx'
import { Changes } from './changes.tsx'
import { CreateButton } from './editing.tsx'
import { KeyDetails } from './key.tsx'
import { Leases, Watchers } from './lists.tsx'
import { Regions } from './regions.tsx'
import { Tree } from './tree.tsx'

const TABS = {
  keys: { title: 'Keys', show: () => <Browser /> },
  leases: { title: 'Leases', show: () => <Leases /> },
  watchers: { title: 'Watchers', show: () => <Watchers /> },
  regions: { title: 'Regions', show: () => <Regions /> },
}

export default function Keys() {
  const query = useLive('GET /store', {}, 1_000)
  const actions = query.data && (
    <>
      {storeToken.value !== null && query.data.user !== undefined && (
        <button type="button" onClick={() => logOut('store')}>
          Log out {query.data.user}
        </button>
      )}
      <CreateButton />
    </>
  )
  return (
    <Page title="Keys" about="The cluster’s etcd-compatible key-value store." actions={actions}>
      {query.error?.error === 'STORE_LOGIN_REQUIRED' ? (
        <StoreLogin />
      ) : (
        <Loaded query={query}>{data => <Store {...data} />}</Loaded>
      )}
    </Page>
  )
}

function Store({ isRoot, figures }: Output<'GET /store'>) {
  if (!figures)
    return (
      <Card>
        <Empty icon="keys" title="No keys yet">
          <p>
            Use the store for configuration, locks and leases, and watch it for changes. It is created when
            you write the first key.
          </p>
          <Code>npx loggerhead kv put config/greeting hello</Code>
        </Empty>
      </Card>
    )
  const { leaderId, revision, compactedRevision, bytes, quotaBytes, leases, regions } = figures
  const history =
    compactedRevision > 0 ? `history since ${formatCount(compactedRevision)}` : 'full history retained'
  return (
    <>
      {leaderId < 0 && (
        <Notice tone="warn">
          The store has no leader. Showing this broker’s local copy. Writes will fail.
        </Notice>
      )}
      <Stats
        items={[
          { label: 'Revision', value: formatCount(revision), note: history },
          regions > 1
            ? { label: 'Regions', value: formatCount(regions) }
            : {
                label: 'Size',
                value: formatBytes(bytes),
                note: quotaBytes && `of ${formatBytes(quotaBytes)}`,
              },
          ...(isRoot ? [{ label: 'Leases', value: formatCount(leases) }] : []),
          {
            label: regions > 1 ? 'Leader of region 0' : 'Leader',
            value: leaderId < 0 ? 'None' : `Broker ${leaderId}`,
            tone: leaderId < 0 ? 'bad' : undefined,
          },
        ]}
      />
      {isRoot ? <Tabs tabs={TABS} /> : <Browser />}
    </>
  )
}

function Browser() {
  const { prefix = '', key } = useView().parameters
  return (
    <div class="keys-browser">
      <Tree prefix={prefix} selected={key} />
      <div class="stack">
        {key && <KeyDetails key={`key ${key}`} name={key} />}
        <Changes key={`prefix ${prefix}`} prefix={prefix} />
      </div>
    </div>
  )
}

function StoreLogin() {
  const { isBusy, error, run } = useAction()
  const logIn = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget)
    const login = { user: String(form.get('user')), password: String(form.get('password')) }
    void run(async () => {
      storeToken.value = (await request('POST /keys/login', login)).token
      changes.value++
    })
  }
  return (
    <div class="keys-login">
      <Card title="Log in to the key-value store" about="Like etcd, the store has its own users and roles.">
        <form class="stack" onSubmit={logIn}>
          <Field label="User">
            <input name="user" required autocomplete="username" />
          </Field>
          <Field label="Password">
            <input name="password" type="password" required autocomplete="current-password" />
          </Field>
          {error && (
            <Notice tone="bad">
              <p class="sentence">{error.message}</p>
            </Notice>
          )}
          <button type="submit" class="primary" aria-busy={isBusy}>
            Log in
          </button>
        </form>
      </Card>
    </div>
  )
}
