/**
 * `node delayed-jobs.mjs MODULE ADDRESS QUEUE COUNT`: adds COUNT jobs for tomorrow, and among them those that
 * become due during the run, in a random order. Then a worker runs. Prints how late its handler is called, in
 * milliseconds, and its live memory. MODULE is `bullmq`, or the path of `loggerhead/queue`.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const [module, address, name, count] = process.argv.slice(2)
const [host, port] = address.split(':')
const library = await import(module)
const concurrency = 20
const padding = 'x'.repeat(1_000)
/** The first phase warms up the client and the server, and does not count. */
const phases = [
  { name: 'warm-up', perSecond: 1_000, seconds: 4 },
  { name: 'sparse', perSecond: 20, seconds: 15 },
  { name: 'dense', perSecond: 1_000, seconds: 5 },
]

function bullmq() {
  const connection = { host, port: Number(port) }
  const queue = new library.Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  return {
    // With a timestamp of its own, the job's time is exactly `at`.
    add: (value, at, timestamp = Date.now()) => queue.add('job', value, { timestamp, delay: at - timestamp }),
    work: handler => new library.Worker(name, async job => handler(job.data), { connection, concurrency }),
    remove: () => queue.obliterate({ force: true }),
  }
}

async function loggerhead() {
  const queue = await library.openQueue({ brokers: [address], topic: name })
  const options = { brokers: [address], group: name, topics: [name], concurrency }
  return {
    add: (value, at) => queue.add({ value, at }),
    work: handler => library.work(options, job => handler(JSON.parse(job.value))),
    remove: () => {},
  }
}

const { add, work, remove } = module === 'bullmq' ? bullmq() : await loggerhead()

async function addAll(jobs) {
  const addNext = async () => {
    for (let job = jobs.pop(); job; job = jobs.pop()) await add({ ...job, padding }, job.at)
  }
  await Promise.all(Array.from({ length: 200 }, addNext))
}

const forTomorrow = length => Array.from({ length }, () => ({ at: Date.now() + 86_400_000 }))

// The first half shows how long the second one will take.
const began = Date.now()
await addAll(forTomorrow(count / 2))
let from = Date.now() + 2 * (Date.now() - began) + 3_000
const jobs = forTomorrow(count / 2)
for (const { name: phase, perSecond, seconds } of phases) {
  for (let index = 0; index < perSecond * seconds; index++)
    jobs.push({ phase, at: from + Math.floor(Math.random() * seconds * 1_000) })
  from += seconds * 1_000 + 1_000
}
let left = jobs.length - count / 2
for (let index = jobs.length - 1; index > 0; index--) {
  const other = Math.floor(Math.random() * (index + 1))
  ;[jobs[index], jobs[other]] = [jobs[other], jobs[index]]
}
await addAll(jobs)

const lateness = Object.fromEntries(phases.map(phase => [phase.name, []]))
const done = Promise.withResolvers()
const worker = await work(({ phase, at }) => {
  if (Date.now() < at) throw done.reject(new Error(`a job is ${at - Date.now()} ms early`))
  lateness[phase].push(Date.now() - at)
  if (--left === 0) done.resolve()
})
await done.promise

setFlagsFromString('--expose-gc')
runInNewContext('gc')()
runInNewContext('gc')()
const { heapUsed, arrayBuffers } = process.memoryUsage()
const quantiles = values => {
  const sorted = Float64Array.from(values).sort()
  return { p50: sorted[Math.floor(sorted.length * 0.5)], p99: sorted[Math.floor(sorted.length * 0.99)] }
}
await worker.close()
await remove()
const [sparse, dense] = [quantiles(lateness.sparse), quantiles(lateness.dense)]
console.log(JSON.stringify({ sparse, dense, heapMb: (heapUsed + arrayBuffers) / 1e6 }))
process.exit()
