// Sends mails from a queue. A mail that fails is tried again later, and at last becomes a dead letter.
import { setTimeout } from 'node:timers/promises'
import { createBroker } from 'loggerhead'
import { JobError, openQueue, work } from 'loggerhead/queue'

await using broker = await createBroker()
const brokers = [broker.address]

await using mails = await openQueue({ brokers, topic: 'mails' })
for (const to of ['ada@example.com', 'bob@example.com', 'eve@example.com', 'nobody'])
  await mails.add({ key: to, value: { to, subject: 'Welcome' } })

// In place of a mail server.
let busyTimes = 2
async function send({ to }: { to: string }, signal: AbortSignal) {
  await setTimeout(10, undefined, { signal })
  if (to.startsWith('bob') && busyTimes-- > 0) throw new Error('the mailbox is busy')
  if (to.startsWith('eve')) throw new Error('no such mailbox')
}

const history: [to: string, event: string][] = []
const worker = await work(
  {
    brokers,
    group: 'mailer',
    topics: ['mails'],
    concurrency: 10,
    config: {
      'share.delivery.count.limit': 3,
      'loggerhead.share.retry.backoff.ms': 100, // and 200 ms after the second failure
    },
    onError(error) {
      if (!(error instanceof JobError)) return console.error(error)
      const { code, job, cause } = error
      if (code === 'failed' && cause instanceof Error)
        history.push([String(job.key), `attempt ${job.attempt} failed: ${cause.message}`])
    },
  },
  async job => {
    const mail = JSON.parse(String(job.value))
    if (!mail.to.includes('@')) return job.reject() // another attempt would not help
    await send(mail, job.signal) // if this throws, the job is released
    history.push([mail.to, `sent at attempt ${job.attempt}`])
  },
)

const letters = await broker.waitForRecords('dlq.mailer', 2)
while (history.filter(([, event]) => event.startsWith('sent')).length < 2) await setTimeout(10)
await worker.close()

for (const { key, headers } of letters) history.push([key!, `given up: ${headers['__dlq.errors.message']}`])
for (const [to, event] of history.sort(([a], [b]) => a.localeCompare(b))) console.log(`${to}: ${event}`)
