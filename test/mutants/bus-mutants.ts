/** Defects in the event bus. */
import type { Mutant } from './mutant.ts'

export const busMutants: readonly Mutant[] = [
  {
    breaks: 'a batch is written to some partitions before another one refuses it',
    file: 'src/services/bus/http/publish.ts',
    text: 'if (contents.length > 1) for',
    instead: 'if (false) for',
  },
  {
    breaks: 'a leader trusts the idempotency keys of its earlier term',
    file: 'src/services/bus/http/idempotency.ts',
    text: 'latest?.term === log.term',
    // With the old term, the append would be refused, and its retry would scan again.
    instead: 'latest && Object.assign(latest, { term: log.term })',
  },
  {
    breaks: 'an idempotency key counts as unused after an append with an unknown outcome',
    file: 'src/services/bus/http/idempotency.ts',
    text: 'if (!isRefusal(error, this.#host)) this.#scans.delete(place)',
  },
  {
    breaks: 'a mirror commits its records before its checkpoint, and writes them again after a failure',
    file: 'src/services/bus/mirror/mirror-target.ts',
    text: 'await this.#producer.flush().catch',
    instead: 'await this.#producer.commit().catch',
  },
  {
    breaks: 'a poll counts although its client has gone',
    file: 'src/services/bus/proxy/consumer-instance.ts',
    text: 'if (wasSent) readAhead',
    instead: 'readAhead',
  },
  {
    breaks: 'a consumer instance that expires commits the records of its last poll',
    file: 'src/services/bus/proxy/consumer-instances.ts',
    text: "void this.delete(key, 'processed')",
    instead: "void this.delete(key, 'position')",
  },
  {
    breaks: 'a user who may not read the topics of a subscription takes it over with a PUT',
    file: 'src/services/bus/push/subscription-worker.ts',
    text: 'this.runner && this.#requireFor(principal).definition',
    instead: 'this.runner?.definition',
  },
  {
    breaks: 'a pull queue accepts the receipt of another user',
    file: 'src/services/bus/http/queues.ts',
    text: 'one.user === user && ',
  },
  {
    breaks: 'the id of a stream moves in one partition only',
    file: 'src/services/bus/http/stream-entries.ts',
    text: 'moving.offsets[partition] = offset + 1',
    instead: 'moving.offsets = before.offsets.with(partition, offset + 1)',
  },
  {
    breaks: 'a ticket opens the streams of any topic',
    file: 'src/server/sessions.ts',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: this is source text
    text: ' ${subject}`',
    instead: '`',
  },
  {
    breaks: 'the position of a subscription passes an event before its retry is durable',
    file: 'src/services/bus/push/delivery-machine.ts',
    text: 'this.#saving++',
    instead: 'this.#saving++; task.cursor?.open.delete(task)',
  },
  {
    breaks: 'a subscription deletes a retry before its dead letter is written',
    file: 'src/services/bus/push/delivery-machine.ts',
    text: 'task.verdict = { status, text }',
    instead: 'task.verdict = { status, text }; if (!task.cursor) this.#effects.forget(task)',
  },
  {
    breaks: 'a subscription drops an event whose attempts are used up',
    file: 'src/services/bus/push/delivery-machine.ts',
    text: 'if (pauseMs === undefined || REFUSED.has(status)) {',
    instead: 'if (pauseMs === undefined) this.#finish(task); else if (REFUSED.has(status)) {',
  },
  {
    breaks: 'the address of a sink is checked only when the subscription is created',
    file: 'src/services/bus/push/webhook-sender.ts',
    text: 'resolve: sink => allowedIpsOf(sink, host.membership.addresses(), host),',
  },
]
