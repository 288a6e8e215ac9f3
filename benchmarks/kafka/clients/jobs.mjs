/**
 * `node jobs.mjs MODULE ADDRESS QUEUE COUNT`: adds jobs, and then lets a worker with an empty handler do them,
 * both 20 at a time. MODULE is `bullmq`, or the path of `loggerhead/queue`. Prints both rates in jobs/s. The
 * first third of the jobs warms up the client and the server, and does not count.
 */
const [module, address, name, count] = process.argv.slice(2)
const [host, port] = address.split(':')
const library = await import(module)
const [concurrency, value] = [20, 'x'.repeat(100)]
const [warmUp, total] = [count / 2, count * 1.5]

function bullmq() {
  const connection = { host, port: Number(port) }
  // As a share group does, BullMQ then keeps nothing about a finished job.
  const queue = new library.Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  return {
    add: () => queue.add('job', value),
    work: handler => new library.Worker(name, handler, { connection, concurrency }),
  }
}

async function loggerhead() {
  const queue = await library.openQueue({ brokers: [address], topic: name })
  const options = { brokers: [address], group: `jobs-${process.pid}`, topics: [name] }
  return {
    add: () => queue.add({ value }),
    work: handler => library.work({ ...options, concurrency }, handler),
  }
}

/** Returns a function to call for each job, and a promise of their rate. */
function meter() {
  const { promise: rate, resolve } = Promise.withResolvers()
  let [jobs, began] = [0, 0]
  const tick = async () => {
    if (++jobs === warmUp) began = performance.now()
    if (jobs === total) resolve((count * 1_000) / (performance.now() - began))
  }
  return { rate, tick }
}

const { add, work } = module === 'bullmq' ? bullmq() : await loggerhead()
const [adding, working] = [meter(), meter()]
let left = total
const addAll = async () => {
  while (left-- > 0) await add().then(adding.tick)
}
await Promise.all(Array.from({ length: concurrency }, addAll))
const worker = await work(working.tick)
const rates = { added: await adding.rate, done: await working.rate }
await worker.close()
console.log(JSON.stringify(rates))
process.exit()
