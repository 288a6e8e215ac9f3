/** Drives the load of one cell against a broker that is already running, for example under a profiler. */
import { parseArgs } from 'node:util'
import { temporaryFolder } from '../../../test/support/harness/temporary-folder.ts'
import { figure } from '../../figure-text.ts'
import { buildLoad, load } from '../../load.ts'
import { Application } from './application.ts'
import { cells } from './cells.ts'
import { applicationLogin } from './secure-listener.ts'
import { Session } from './session.ts'

const usage = `node benchmarks/kafka/matrix/drive.ts --cell NAME [options]
  --address HOST:PORT   a listener without TLS and logins (127.0.0.1:9092)
  --pids a,b            the brokers' processes, for their CPU time and memory
  --seconds N           the length of a run (5)
  --runs N              the number of runs, each of which prints a line (1)
  --rate N              records per second (as many as possible)
  --warm-up N           seconds at full speed before the runs; app-behind reads what they write (2)
  --secure HOST:PORT    for app-tls: a listener like that of secure-listener.ts
The cells: ${cells.map(({ id }) => id).join(', ')}`

const { values } = parseArgs({
  options: {
    cell: { type: 'string' },
    address: { type: 'string', default: '127.0.0.1:9092' },
    pids: { type: 'string' },
    seconds: { type: 'string', default: '5' },
    runs: { type: 'string', default: '1' },
    rate: { type: 'string', default: '0' },
    'warm-up': { type: 'string', default: '2' },
    secure: { type: 'string' },
  },
})
const cell = cells.find(({ id }) => id === values.cell)
if (!cell || (cell.kind === 'secure') !== Boolean(values.secure)) {
  console.error(usage)
  process.exit(2)
}

await buildLoad()
const target = { address: values.address, pids: values.pids?.split(',').map(Number) ?? [] }
const deleteTopic = async (topic: string) => void (await load('delete', target, { topic }))
const access = values.secure ? { address: values.secure, login: applicationLogin } : undefined
const { folder, remove } = await temporaryFolder()
try {
  await using application = await Application.start(cell.load.client, folder)
  const session = await Session.open(application, { ...target, deleteTopic }, cell, access)
  if (Number(values['warm-up']) > 0) await session.run(Number(values['warm-up']))
  console.error('The warm-up is over.')
  for (let run = 0; run < Number(values.runs); run++) {
    const turn =
      cell.kind === 'only-reads'
        ? await session.reread()
        : await session.run(Number(values.seconds), Number(values.rate))
    const figures = Object.entries(turn).map(([name, value]) => `${name}=${figure(value)}`)
    console.log(figures.join(' '))
  }
  await session.close()
} finally {
  await remove()
}
