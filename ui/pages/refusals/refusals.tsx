/** The page Refusals: what the access rules have refused and why, and what they would decide now. */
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
    <Empty icon="check" title={filter ? 'No refusal matches' : 'Nothing was refused'}>
      When a client gets an error such as <code>TOPIC_AUTHORIZATION_FAILED</code>, the reason appears here.
    </Empty>
  )
  return (
    <Page title="Refusals" about="What the access rules have refused, on all brokers, and why.">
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
                title={seesAll ? 'Recent refusals' : 'Your recent refusals'}
                about={`Recorded since ${formatTime(since)}. Each broker keeps the last 50 of a user in memory.`}
                actions={<Filter label="Filter refusals" />}
              >
                <Table label="Refusals" rows={rows} keyOf={keyOf} columns={COLUMNS} empty={empty} />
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
    title: 'Last',
    cell: ({ at, count, nodeId }) => (
      <TwoLines second={`${plural(count, 'time')} on broker ${nodeId}`}>{formatTime(at)}</TwoLines>
    ),
  },
  {
    title: 'Who',
    cell: ({ user, host }) => (
      <TwoLines second={host}>
        <strong>{user}</strong>
      </TwoLines>
    ),
  },
  {
    title: 'Wanted',
    cell: row => (
      <>
        <code>{row.operation}</code> on <Resource {...row} />
      </>
    ),
  },
  { title: 'Why', kind: 'wide', cell: row => <Reason {...row} /> },
  {
    title: 'Now',
    kind: 'actions',
    cell: row => (row.isAllowedNow ? <Badge tone="good">Allowed now</Badge> : <Remedy {...row} />),
  },
]

/** Offers the missing rule. In a rule, `*` means all, so a client that has chosen this name gets no offer. */
function Remedy({ user, operation, resourceType, name, verdict }: Judged) {
  if (verdict?.reason !== 'no-rule' || name === null || name === '*' || user === '*') return null
  const draft = { principal: `User:${user}`, operation, resourceType, name }
  return <CreateRule draft={draft} name={`Allow ${user} ${operation} on ${name}`} />
}

const REASONS = {
  allow: 'This rule allows it:',
  deny: 'Denied by this rule, which beats every rule that allows:',
  'no-rule': 'No rule allows it. This one would:',
  'super-user': 'The setting super.users names this user, so no rule applies.',
  unguarded: 'No rule names this resource, and allow.everyone.if.no.acl.found is true.',
  administrators:
    'This topic holds the state of a service. Only a user with ALTER on the cluster may use it.',
  'no-authorizer': 'This broker checks no access rules.',
}

function Reason({ user, operation, resourceType, name, verdict }: Judged) {
  if (!verdict)
    return (
      <span class="muted">The rules do not allow it. To see them, you need DESCRIBE on the cluster.</span>
    )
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
          ? `No rule allows it. This one would, or one for ${resourceType === 'TOPIC' ? 'READ or WRITE' : 'READ'}:`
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
    <Card title={seesAll ? 'May this user do that?' : 'May I do that?'}>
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
          <Field label="From">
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
                {isAllowed ? 'has' : 'lacks'} the right <code>{operation}</code> on <Resource {...judged} />.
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
