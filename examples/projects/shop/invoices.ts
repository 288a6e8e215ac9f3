// Two queues. The first uploads an invoice for each payment, and the second mails each uploaded invoice.
// A job can run twice, so both make a repetition harmless.
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { work } from 'loggerhead/queue'
import type { Context } from './context.ts'
import type { Payment } from './setup.ts'

function workerOptions({ brokers, log }: Context, group: string, topic: string, config: object) {
  return {
    brokers,
    group,
    topics: [topic],
    concurrency: 10,
    config: { 'loggerhead.share.retry.backoff.ms': 200, ...config },
    onError: (error: Error) => log(`${group}: ${error.message}`),
  }
}

export function startInvoicer(context: Context) {
  const { registry, s3 } = context
  const config = { 'loggerhead.share.retry.forever': true }
  return work(workerOptions(context, 'invoicer', 'payments', config), async job => {
    const { id, email, item, count, cents }: Payment = await registry.decode(job.value!)
    const upload = new PutObjectCommand({
      Bucket: 'invoices',
      Key: `${id}.txt`,
      Body: `${count} ${item} for $${(cents / 100).toFixed(2)}`,
      Metadata: { email },
      IfNoneMatch: '*', // A second upload is refused, and so causes no second notification.
    })
    await s3.send(upload, { abortSignal: job.signal }).catch(error => {
      if (error.name !== 'PreconditionFailed') throw error
    })
  })
}

export function startMailer(context: Context) {
  const { s3, etcd, log } = context
  const config = {
    'share.delivery.count.limit': 10,
    'errors.deadletterqueue.topic.name': 'dlq.invoices',
  }
  return work(workerOptions(context, 'mailer', 'invoices', config), async ({ value, signal, reject }) => {
    const Key = JSON.parse(String(value)).Records[0].s3.object.key
    const invoice = await s3.send(new GetObjectCommand({ Bucket: 'invoices', Key }), { abortSignal: signal })
    const mail = { id: Key, to: invoice.Metadata!.email, text: await invoice.Body!.transformToString() }

    const offices = Object.values(await etcd.getAll().prefix('services/post-office/').strings())
    const office = offices[Math.floor(Math.random() * offices.length)]
    if (!office) throw new Error('no post office is open')
    const response = await fetch(office, { method: 'POST', body: JSON.stringify(mail), signal })
    const reason = (await response.text()).trim()
    if (response.ok) return
    if (response.status !== 422) throw new Error(reason) // The job comes again, after a pause.
    log(`mailer: ${reason}, so the invoice goes to dlq.invoices`)
    reject()
  })
}
