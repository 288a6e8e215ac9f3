/** The page Access: who can log in, what the rules allow, and how much each client may use. */
import { change } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Card, Empty, Loaded, Notice, Page, Tabs } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { Quotas } from './quotas.tsx'
import { CreateRule, Name, NoAuthorizer, Permission, Resource, type Rule, RuleLine, Who } from './rule.tsx'

export default function Access() {
  return (
    <Page title="Access" about="Who can log in, what each user may do, and how much.">
      <Tabs
        tabs={{
          users: { title: 'Users', show: () => <Users /> },
          rules: { title: 'Rules (ACLs)', show: () => <Rules /> },
          quotas: { title: 'Quotas', show: () => <Quotas /> },
        }}
      />
    </Page>
  )
}

function Users() {
  const listing = useListing()
  const users = useQuery('GET /users', listing)
  const create = async (values: Values) => {
    await change('POST /users', { name: values('name'), password: values('password') })
    toast('The user is created.')
  }
  const actions = users.data && (
    <>
      <Filter label="Filter users" />
      <DialogButton
        label="Create user"
        icon="plus"
        kind="primary"
        title="Create a user"
        submit="Create"
        onSubmit={create}
      >
        <Field label="Name">
          <input name="name" required autocomplete="off" />
        </Field>
        <Password />
      </DialogButton>
    </>
  )
  const empty = (
    <Empty icon="groups" title={listing.filter ? 'No user matches' : 'No users yet'}>
      This list has the users whose password the cluster stores. Those with a certificate or a token need no
      entry.
    </Empty>
  )
  return (
    <>
      {users.data?.needsLogin === false && (
        <Notice>
          No listener asks for a login, so every client is the user ANONYMOUS. Users take effect on a listener
          with the protocol <code>SASL_SSL</code> or <code>SASL_PLAINTEXT</code>.
        </Notice>
      )}
      <Card title="Users" actions={actions}>
        <Loaded query={users}>
          {({ rows, total }) => (
            <>
              <Table
                label="Users"
                rows={rows}
                keyOf={({ name }) => name}
                columns={USER_COLUMNS}
                empty={empty}
              />
              <Pager total={total} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  )
}

const USER_COLUMNS: Column<{ name: string; mechanisms: string[] }>[] = [
  { title: 'User', cell: ({ name }) => <Name>{name}</Name> },
  {
    title: 'Mechanisms',
    kind: 'wide',
    cell: ({ mechanisms }) => <span class="muted">{mechanisms.join(', ')}</span>,
  },
  {
    title: 'Rules',
    cell: ({ name }) => <a href={href('access', { tab: 'rules', filter: `User:${name} ` })}>Show rules</a>,
  },
  { title: 'Actions', kind: 'actions', cell: ({ name }) => <UserActions name={name} /> },
]

function UserActions({ name }: { name: string }) {
  const replace = async (values: Values) => {
    await change('POST /users', { name, password: values('password'), replace: true })
    toast('The password is set.')
  }
  return (
    <>
      <DialogButton
        label="Set password"
        name={`Set password of ${name}`}
        kind="quiet"
        title={`Set the password of ${name}`}
        submit="Set"
        onSubmit={replace}
      >
        <Password />
      </DialogButton>
      <DialogButton
        label="Delete"
        name={`Delete ${name}`}
        kind="quiet"
        title="Delete a user"
        submit="Delete"
        confirm={name}
        onSubmit={() => change('DELETE /users', { name })}
      >
        <p>
          The user loses its open connections. Its rules and quotas stay, and apply to a new user of this
          name.
        </p>
      </DialogButton>
    </>
  )
}

function Password() {
  return (
    <Field label="Password" hint="The cluster stores only a salted hash.">
      <input name="password" type="password" required autocomplete="new-password" />
    </Field>
  )
}

function Rules() {
  const listing = useListing()
  const rules = useQuery('GET /acls', listing)
  const actions = rules.data?.hasAuthorizer && (
    <>
      <Filter label="Filter rules" />
      <CreateRule />
    </>
  )
  const empty = (
    <Empty icon="access" title={listing.filter ? 'No rule matches' : 'No rules yet'}>
      A producer needs WRITE on its topic. A consumer needs READ on its topic and on its group.{' '}
      <a href={href('refusals')}>Refusals</a> shows what clients lack.
    </Empty>
  )
  return (
    <Card title="Rules" actions={actions}>
      <Loaded query={rules}>
        {({ rows, total, hasAuthorizer }) => (
          <>
            <Table
              label="Rules"
              rows={rows}
              keyOf={rule => JSON.stringify(rule)}
              columns={RULE_COLUMNS}
              empty={hasAuthorizer ? empty : <NoAuthorizer icon="access" />}
            />
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

const RULE_COLUMNS: Column<Rule>[] = [
  { title: 'Permission', cell: rule => <Permission {...rule} /> },
  { title: 'User', cell: rule => <Who {...rule} /> },
  { title: 'Operation', cell: ({ operation }) => <code>{operation}</code> },
  { title: 'Resource', kind: 'wide', cell: rule => <Resource {...rule} /> },
  {
    title: 'From',
    cell: ({ host }) =>
      host === '*' ? <span class="muted">anywhere</span> : <code class="clip">{host}</code>,
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: rule => (
      <DialogButton
        label="Delete"
        name={`Delete ${rule.operation} on ${rule.name} for ${rule.principal}`}
        kind="quiet"
        title="Delete this rule?"
        submit="Delete"
        onSubmit={() => change('DELETE /acls', rule)}
      >
        <RuleLine rule={rule} />
        <p>The change applies at once, also to open connections.</p>
      </DialogButton>
    ),
  },
]
