/** The page "Denied requests": what the access rules have refused and why, and what they would decide now. */
import { useState } from 'preact/hooks'
import type { Input, Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { setParameters, useView } from '../../data/view.ts'
import { formatTime, plural } from '../../parts/format.ts'
import { Field } from '../../parts/forms.tsx'
import { Badge, Card, Empty, Loaded, Notice, Page } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Filter, Table, TwoLines, useListing } from '../../parts/table.tsx'
import {
  CLUSTER_NAME,
  CreateRule,
  Name,
  NoAuthorizer,
  OPERATIONS,
  Resource,
  type ResourceType,
  ResourceTypes,
  RuleLine,
} from '../access/rule.tsx'

type Refusal = Output<'GET /refusals'>['rows'][number]
type Judged = Pick<Refusal, 'user' | 'operation' | 'resourceType' | 'name' | 'verdict'>

export default function Refusals() {
  const { filter } = useListing()
  const refusals = useLive('GET /refusals', { filter })
  const empty = (
    <Empty icon="check" title={filter ? 'No matching requests' : 'No denied requests'}>
      When a client receives an error such as <code>TOPIC_AUTHORIZATION_FAILED</code>, the reason appears
      here.
    </Empty>
  )
  return (
    <Page
      title="Denied requests"
      about="Requests that failed authorization on any broker, and the reason for each."
    >
      <Loaded query={refusals}>
        {({ rows, seesAll, since, silent }) =>
          since === null ? (
            <Card>
              <NoAuthorizer icon="refusals" />
            </Card>
          ) : (
            <>
              <SilentBrokers silent={silent} />
              <Question seesAll={seesAll} />
              <Card
                title={seesAll ? 'Recently denied' : 'Your denied requests'}
                about={
                  `Showing requests since ${formatTime(since)}. Each broker keeps the last 50 per user in ` +
                  'memory.'
                }
                actions={<Filter label="Filter requests" />}
              >
                <Table label="Denied requests" rows={rows} keyOf={keyOf} columns={COLUMNS} empty={empty} />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  )
}

/** A row keeps its key while it repeats, so that its open dialog stays. */
function keyOf({ nodeId, user, id }: Refusal): string {
  return `${nodeId} ${id} ${user}`
}

const COLUMNS: Column<Refusal>[] = [
  {
    title: 'Latest',
    cell: ({ at, count, nodeId }) => (
      <TwoLines second={`${plural(count, 'time')} on broker ${nodeId}`}>{formatTime(at)}</TwoLines>
    ),
  },
  {
    title: 'User',
    cell: ({ user, host }) => (
      <TwoLines second={host}>
        <strong>{user}</strong>
      </TwoLines>
    ),
  },
  {
    title: 'Operation',
    cell: row => (
      <>
        <code>{row.operation}</code> on <Resource {...row} />
      </>
    ),
  },
  { title: 'Reason', kind: 'wide', cell: row => <Reason {...row} /> },
  {
    title: 'Status',
    kind: 'actions',
    cell: row => (row.isAllowedNow ? <Badge tone="good">Now allowed</Badge> : <Remedy {...row} />),
  },
]

/** Offers the missing rule. In a rule, `*` means all, so a client that has chosen this name gets no offer. */
function Remedy({ user, operation, resourceType, name, verdict }: Judged) {
  if (verdict?.reason !== 'no-rule' || name === null || name === '*' || user === '*') return null
  const draft = { principal: `User:${user}`, operation, resourceType, name }
  return <CreateRule draft={draft} name={`Allow ${user} ${operation} on ${name}`} />
}

const REASONS = {
  allow: 'Allowed by this ACL:',
  deny: 'Denied by this ACL, which overrides any that allow it:',
  'no-rule': 'No ACL allows it. This one would:',
  'super-user': 'This user is listed in super.users, so ACLs do not apply.',
  unguarded: 'No ACL matches this resource, and allow.everyone.if.no.acl.found is true.',
  administrators: 'This topic stores the state of a service. Accessing it requires ALTER on the cluster.',
  'no-authorizer': 'This broker does not check ACLs.',
}

function Reason({ user, operation, resourceType, name, verdict }: Judged) {
  if (!verdict)
    return <span class="muted">The ACLs do not allow it. Viewing them requires DESCRIBE on the cluster.</span>
  const missing =
    verdict.reason === 'no-rule'
      ? ({
          permission: 'ALLOW',
          principal: `User:${user}`,
          host: '*',
          operation,
          resourceType,
          name,
        } as const)
      : undefined
  const rule = verdict.rule ?? missing
  // Clients ask for metadata first, so this is often not the right that they really need.
  const isImplied = operation === 'DESCRIBE' && (resourceType === 'TOPIC' || resourceType === 'GROUP')
  return (
    <div class={`refusals-reason ${missing ? 'refusals-missing' : ''}`}>
      <span>
        {missing && isImplied
          ? 'No ACL allows it. This one would, as would one for ' +
            `${resourceType === 'TOPIC' ? 'READ or WRITE' : 'READ'}:`
          : REASONS[verdict.reason]}
      </span>
      {rule && <RuleLine rule={rule} />}
    </div>
  )
}

/** Asks whether a user may do something. The question is in the view, and the answer follows the rules. */
function Question({ seesAll }: { seesAll: boolean }) {
  const { user, host, operation, resourceType, name } = useView().parameters
  const asked = Object.keys(OPERATIONS).find(type => type === resourceType) as ResourceType | undefined
  const [type, setType] = useState(asked ?? 'TOPIC')
  const ask = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault()
    const fields = Array.from(new FormData(event.currentTarget), ([field, value]) => [field, String(value)])
    setParameters({ user: '', host: '', name: '', ...Object.fromEntries(fields) })
  }
  return (
    <Card title={seesAll ? 'Check a user’s permission' : 'Check your permission'}>
      <form class="fields refusals-question" onSubmit={ask}>
        {seesAll && (
          <Field label="User">
            <input name="user" autocomplete="off" placeholder={session.value!.user} defaultValue={user} />
          </Field>
        )}
        <Field label="Operation">
          <select name="operation" key={type}>
            {OPERATIONS[type].map(one => (
              <option key={one} selected={one === operation || undefined}>
                {one}
              </option>
            ))}
          </select>
        </Field>
        <Field label="Resource">
          <select
            name="resourceType"
            value={type}
            onChange={event => setType(event.currentTarget.value as ResourceType)}
          >
            <ResourceTypes />
          </select>
        </Field>
        {type !== 'CLUSTER' && (
          <Field label="Name">
            <input name="name" required autocomplete="off" defaultValue={name} />
          </Field>
        )}
        {seesAll && (
          <Field label="Host">
            <input name="host" autocomplete="off" placeholder="your address" defaultValue={host} />
          </Field>
        )}
        <button type="submit" class="primary">
          Check
        </button>
      </form>
      {asked && (
        <Decision {...({ user, host, operation, resourceType: asked, name } as Input<'GET /decision'>)} />
      )}
    </Card>
  )
}

function Decision(question: Input<'GET /decision'>) {
  const decision = useLive('GET /decision', question)
  const { operation, resourceType, name = CLUSTER_NAME } = question
  return (
    <Loaded query={decision.isStale ? {} : decision}>
      {({ user, host, isAllowed, verdict }) => {
        const judged = { user, operation, resourceType, name, verdict }
        return (
          <Notice tone={isAllowed ? 'good' : 'warn'}>
            <div class="refusals-reason">
              <p>
                <strong>{isAllowed ? 'Yes.' : 'No.'}</strong> From {host}, <Name>{user}</Name>{' '}
                {isAllowed ? 'has' : 'lacks'} the permission <code>{operation}</code> on{' '}
                <Resource {...judged} />.
              </p>
              {(verdict || !isAllowed) && <Reason {...judged} />}
              <Remedy {...judged} />
            </div>
          </Notice>
        )
      }}
    </Loaded>
  )
}
