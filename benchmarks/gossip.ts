/**
 * `npm run bench -- gossip`: measures the pure core of gossip at several sizes, while messages are lost. Time
 * is virtual, so the figures depend only on the seeds. With `--write`, it draws docs/reference/gossip.svg.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { SwimStatus } from '../src/cluster/gossip/swim-message.ts'
import { SwimNetwork } from '../test/support/fakes/swim-network.ts'
import { drawBars } from './bars.ts'
import { figure } from './figure-text.ts'
import { median } from './finding.ts'
import { repository } from './install.ts'

/** The sizes of the clusters, each with its number of runs. */
const SIZES = [
  { members: 10, runs: 9 },
  { members: 100, runs: 3 },
  { members: 1_000, runs: 1 },
]
const LOSSES = [0, 0.1, 0.2, 0.3]
const QUIET_MS = 5_000
const WAIT_MS_MAX = 120_000
const COLUMN = 205
const [HUNG, RESTARTED] = [1, 2]
const TITLES = {
  newsSeconds: 'news reaches all, s',
  deathSeconds: 'all bury a hung member, s',
  messages: 'messages of a member a second',
  falseDeaths: 'healthy members buried',
}
type Result = Record<keyof typeof TITLES, number>
const QUANTITIES = Object.keys(TITLES) as (keyof Result)[]

/** Lets one member hang while another one restarts, and waits until all others know both. */
function measure(members: number, loss: number, seed: number): Result {
  const network = new SwimNetwork(members, seed)
  const buried = new Set<number>()
  const statusOf = (observer: number, id: number): SwimStatus | undefined =>
    network.members.get(observer)!.find(id)?.status
  network.onChange = (observer, id) => id !== HUNG && statusOf(observer, id) === 'dead' && buried.add(id)
  network.loss = loss
  network.run(QUIET_MS)
  const messages = network.sent / members / (QUIET_MS / 1_000)
  const began = network.now
  network.hung.add(HUNG)
  // The new process greets only three members, so that the others depend on gossip. No refutation gets this
  // far.
  const incarnation = 1_000
  network.start(RESTARTED, incarnation)
  for (const other of [3, 4, 5]) network.step(RESTARTED, (member, now) => member.linked(other, now))
  const others = [...network.members].filter(([id]) => id !== HUNG).map(([, member]) => member)
  const secondsUntil = (isDone: () => boolean) => {
    network.run(WAIT_MS_MAX, isDone)
    if (!isDone()) throw new Error(`${members} members do not converge with a loss of ${loss}`)
    return (network.now - began) / 1_000
  }
  const newsSeconds = secondsUntil(() => others.every(one => one.find(RESTARTED)!.incarnation >= incarnation))
  const deathSeconds = secondsUntil(() => others.every(one => one.find(HUNG)?.status === 'dead'))
  return { newsSeconds, deathSeconds, messages, falseDeaths: buried.size }
}

const { values } = parseArgs({ args: process.argv.slice(3), options: { write: { type: 'boolean' } } })
const lossText = (loss: number) => `${Math.round(100 * loss)} % lost`
console.log(['members', 'messages', ...Object.values(TITLES)].join(' | '))
const results = SIZES.map(({ members, runs }) =>
  LOSSES.map(loss => {
    const all = Array.from({ length: runs }, (_, seed) => measure(members, loss, seed + 1))
    const row = QUANTITIES.map(name => {
      const figures = all.map(one => one[name])
      return name === 'falseDeaths' ? Math.max(...figures) : median(figures)
    })
    console.log([members, lossText(loss), ...row.map(value => figure(value))].join(' | '))
    return row
  }),
)
if (values.write) {
  const panels = QUANTITIES.map((name, column) => ({
    title: TITLES[name],
    x: 130 + column * COLUMN,
    width: COLUMN - 10,
    rows: results.map(rows =>
      rows.map((row, series) => ({ series, value: row[column], label: figure(row[column]!) })),
    ),
  }))
  const rowTitles = SIZES.map(({ members }) => `${members.toLocaleString('en')} members`)
  const picture = { title: 'Gossip while messages are lost', series: LOSSES.map(lossText), rowTitles, panels }
  await writeFile(join(repository, 'docs/reference/gossip.svg'), drawBars(picture))
}
