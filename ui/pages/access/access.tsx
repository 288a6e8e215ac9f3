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
    <Page title="Access" about="Manage users, ACLs and client quotas.">
      <Tabs
        tabs={{
          users: { title: 'Users', show: () => <Users /> },
          rules: { title: 'ACLs', show: () => <Rules /> },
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
    toast('User created.')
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
    <Empty icon="groups" title={listing.filter ? 'No matching users' : 'No users yet'}>
      This list shows the SCRAM users stored in the cluster. Users who authenticate with a certificate or a
      token do not need an entry.
    </Empty>
  )
  return (
    <>
      {users.data?.needsLogin === false && (
        <Notice>
          No listener requires authentication, so every client is the user ANONYMOUS. These users only apply
          to listeners that use <code>SASL_SSL</code> or <code>SASL_PLAINTEXT</code>.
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
    title: 'ACLs',
    cell: ({ name }) => <a href={href('access', { tab: 'rules', filter: `User:${name} ` })}>Show ACLs</a>,
  },
  { title: 'Actions', kind: 'actions', cell: ({ name }) => <UserActions name={name} /> },
]

function UserActions({ name }: { name: string }) {
  const replace = async (values: Values) => {
    await change('POST /users', { name, password: values('password'), replace: true })
    toast('Password updated.')
  }
  return (
    <>
      <DialogButton
        label="Set password"
        name={`Set password for ${name}`}
        kind="quiet"
        title={`Set the password for ${name}`}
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
          The user’s open connections are closed. Its ACLs and quotas are kept, and will apply to any new user
          with the same name.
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
      <Filter label="Filter ACLs" />
      <CreateRule />
    </>
  )
  const empty = (
    <Empty icon="access" title={listing.filter ? 'No matching ACLs' : 'No ACLs yet'}>
      A producer requires WRITE on its topic. A consumer requires READ on its topic and its group.{' '}
      <a href={href('refusals')}>Denied requests</a> shows which permissions your clients are missing.
    </Empty>
  )
  return (
    <Card title="ACLs" actions={actions}>
      <Loaded query={rules}>
        {({ rows, total, hasAuthorizer }) => (
          <>
            <Table
              label="ACLs"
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
    title: 'Host',
    cell: ({ host }) => (host === '*' ? <span class="muted">any</span> : <code class="clip">{host}</code>),
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: rule => (
      <DialogButton
        label="Delete"
        name={`Delete ${rule.operation} on ${rule.name} for ${rule.principal}`}
        kind="quiet"
        title="Delete this ACL?"
        submit="Delete"
        onSubmit={() => change('DELETE /acls', rule)}
      >
        <RuleLine rule={rule} />
        <p>The change takes effect immediately, including on open connections.</p>
      </DialogButton>
    ),
  },
]
