/** The dialogs that create a subscription, and show its secret. The page forgets it when they close. */
import { useState } from 'preact/hooks'
import { change } from '../../data/api.ts'
import { navigate } from '../../data/view.ts'
import { Dialog, DialogButton, Field, type Values } from '../../parts/forms.tsx'
import { Code } from '../../parts/layout.tsx'

export function CreateSubscription() {
  const [created, setCreated] = useState<{ name: string; secret?: string | undefined }>()
  return (
    <>
      <DialogButton
        label="Create subscription"
        icon="plus"
        kind="primary"
        title="Create a subscription"
        submit="Create"
        onSubmit={async values => setCreated(await create(values))}
      >
        <Fields />
      </DialogButton>
      {created && (
        <Dialog title="Copy the secret now" onClose={() => navigate('subscription', { name: created.name })}>
          <p class="muted">
            The sink uses this secret to verify requests from the broker, with any Standard Webhooks library.
            It will not be shown again.
          </p>
          <Code>{created.secret ?? ''}</Code>
        </Dialog>
      )}
    </>
  )
}

function Fields() {
  return (
    <>
      <div class="fields">
        <Field label="Name">
          <input name="name" required maxLength={100} autocomplete="off" placeholder="billing" />
        </Field>
        <Field label="Topics">
          <input name="topics" required autocomplete="off" placeholder="orders, refunds" />
        </Field>
      </div>
      <Field label="Sink" hint="The URL that receives each event as a POST request.">
        <input
          name="sink"
          type="url"
          required
          autocomplete="off"
          placeholder="https://billing.example/hook"
        />
      </Field>
      <div class="fields">
        <Field label="Start from">
          <select name="from">
            <option value="latest">The next event</option>
            <option value="earliest">The oldest event</option>
          </select>
        </Field>
        <Field label="Ordering">
          <select name="ordering">
            <option value="none">Unordered</option>
            <option value="partition">Ordered per partition</option>
          </select>
        </Field>
      </div>
      <Field label="Format">
        <select name="format">
          <option value="structured">Structured CloudEvent (one JSON object)</option>
          <option value="binary">Binary CloudEvent (attributes in headers)</option>
          <option value="raw">Raw record value</option>
        </select>
      </Field>
      <Field label="Filter" hint="Leave empty to deliver all events.">
        <textarea name="filters" rows={2} placeholder={'{ "prefix": { "type": "order." } }'} />
      </Field>
    </>
  )
}

async function create(values: Values) {
  const name = values('name').trim()
  const { secret } = await change('POST /subscriptions', {
    name,
    topics: values('topics').match(/[^\s,]+/g) ?? [],
    sink: values('sink'),
    filters: parseFilters(values('filters')),
    from: values('from'),
    format: values('format'),
    ordering: values('ordering'),
  })
  return { name, secret }
}

/** Takes one condition, or an array of them. */
function parseFilters(text: string): unknown[] {
  try {
    return [JSON.parse(text.trim() || '[]')].flat()
  } catch {
    throw new Error('The filter must be JSON, such as { "cel": "data.total > 99" }.')
  }
}
