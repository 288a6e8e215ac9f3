/** `node schedule-worker.ts ADDRESS`: works on the topic `jobs`, and prints each job's value and the time. */
import { writeSync } from 'node:fs'
import { work } from '../../src/queue.ts'

const options = { brokers: [process.argv[2]!], group: 'g', topics: ['jobs'], from: 'start' } as const
await work({ ...options, concurrency: 20, timeoutMs: 30_000 }, job =>
  writeSync(1, `${job.value} ${Date.now()}\n`),
)
writeSync(1, 'ready\n')
