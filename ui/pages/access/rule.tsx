/** Shows an access rule, and asks for a new one. The pages Access and Denied requests share these parts. */
import { useState } from 'preact/hooks'
import { change, type Output } from '../../data/api.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Badge, Code, Empty } from '../../parts/layout.tsx'

export type Rule = Output<'GET /acls'>['rows'][number]
export type ResourceType = Rule['resourceType']

export const CLUSTER_NAME = 'kafka-cluster'

/** The operations that mean something for each type of resource. */
export const OPERATIONS: Readonly<Record<ResourceType, readonly Rule['operation'][]>> = {
  TOPIC: ['READ', 'WRITE', 'DESCRIBE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DESCRIBE', 'DELETE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: [
    'DESCRIBE',
    'CREATE',
    'ALTER',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
    'CLUSTER_ACTION',
    'IDEMPOTENT_WRITE',
  ],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'TWO_PHASE_COMMIT'],
  DELEGATION_TOKEN: ['DESCRIBE'],
  USER: ['CREATE_TOKENS', 'DESCRIBE_TOKENS'],
}

/** Returns `transactional id` for `TRANSACTIONAL_ID`. */
export function wordOf(constant: string): string {
  return constant.toLowerCase().replaceAll('_', ' ')
}

export function Name({ children: name }: { children: string }) {
  return <strong class="clip access-name">{name}</strong>
}

export function Who({ principal }: Pick<Rule, 'principal'>) {
  return principal === 'User:*' ? <em>everyone</em> : <Name>{principal.replace(/^User:/, '')}</Name>
}

/** The resources of a rule, or one resource. A name is null if the user may not see it. */
export function Resource(props: {
  resourceType: ResourceType
  name: string | null
  patternType?: Rule['patternType']
}) {
  const { resourceType, name, patternType } = props
  const type = wordOf(resourceType)
  if (resourceType === 'CLUSTER' && name === CLUSTER_NAME) return <>the cluster</>
  if (name === null) return <em>a {type} that you are not authorized to see</em>
  if (patternType === 'LITERAL' && name === '*') return <em>every {type}</em>
  return (
    <>
      {patternType === 'PREFIXED' ? `every ${type} with the prefix` : type} <Name>{name}</Name>
    </>
  )
}

export function Permission({ permission }: Pick<Rule, 'permission'>) {
  return permission === 'ALLOW' ? <Badge tone="good">Allow</Badge> : <Badge tone="bad">Deny</Badge>
}

export function RuleLine({
  rule,
}: {
  rule: Omit<Rule, 'name' | 'patternType'> & Parameters<typeof Resource>[0]
}) {
  return (
    <span class="access-rule">
      <Permission {...rule} /> <Who {...rule} /> <code>{rule.operation}</code> on <Resource {...rule} />
      {rule.host !== '*' && ` from ${rule.host}`}
    </span>
  )
}

export function ResourceTypes() {
  return (
    <>
      {Object.keys(OPERATIONS).map(type => (
        <option key={type} value={type}>
          {wordOf(type)}
        </option>
      ))}
    </>
  )
}

export function NoAuthorizer({ icon }: { icon: 'access' | 'refusals' }) {
  return (
    <Empty icon={icon} title="Authorization is disabled">
      <p>
        This broker does not check ACLs, so every client has full access. Set up authentication first, or you
        will lock everyone out. Then start every broker with these settings:
      </p>
      <Code>
        {
          'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin'
        }
      </Code>
    </Empty>
  )
}

type Draft = Partial<Pick<Rule, 'principal' | 'operation' | 'resourceType' | 'name'>>

/** A button that asks for a rule. `draft` fills the form in. */
export function CreateRule({ draft, name }: { draft?: Draft; name?: string }) {
  const create = async (values: Values) => {
    const resourceType = values('resourceType') as ResourceType
    const operations = [...OPERATIONS[resourceType], 'ALL' as const].filter(one => values(one) !== '')
    await change('POST /acls', {
      permission: values('permission') as Rule['permission'],
      principal: `User:${values('user')}`,
      host: values('host') || '*',
      resourceType,
      patternType: values('isPrefix') ? 'PREFIXED' : 'LITERAL',
      name: resourceType === 'CLUSTER' ? CLUSTER_NAME : values('name'),
      operations,
    })
    toast(operations.length === 1 ? 'ACL created.' : `${operations.length} ACLs created.`)
  }
  const look = draft
    ? { label: 'Allow…', name }
    : ({ label: 'Create ACL', icon: 'plus', kind: 'primary' } as const)
  return (
    <DialogButton {...look} title="Create an ACL" submit="Create" onSubmit={create}>
      <RuleFields {...draft} />
    </DialogButton>
  )
}

function RuleFields(draft: Draft) {
  const [type, setType] = useState(draft.resourceType ?? 'TOPIC')
  return (
    <>
      <div class="fields">
        <Field label="Permission" hint="Deny takes precedence over Allow.">
          <select name="permission">
            <option value="ALLOW">Allow</option>
            <option value="DENY">Deny</option>
          </select>
        </Field>
        <Field label="User" hint="* matches every user.">
          <input
            name="user"
            required
            autocomplete="off"
            defaultValue={draft.principal?.replace(/^User:/, '')}
          />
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
          <Field
            label="Name"
            hint={
              <label>
                <input type="checkbox" name="isPrefix" /> Match as a prefix
              </label>
            }
          >
            <input
              name="name"
              required
              autocomplete="off"
              placeholder="* for all"
              defaultValue={draft.name}
            />
          </Field>
        )}
      </div>
      <fieldset class="access-operations">
        <legend>Operations</legend>
        {[...OPERATIONS[type], 'ALL'].map(operation => (
          <label key={operation}>
            <input type="checkbox" name={operation} defaultChecked={operation === draft.operation} />{' '}
            <code>{operation}</code>
          </label>
        ))}
      </fieldset>
      <Field label="Host" hint="An IP address, or a CIDR range such as 10.0.0.0/8.">
        <input name="host" autocomplete="off" placeholder="any" />
      </Field>
    </>
  )
}
