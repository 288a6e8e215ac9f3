/** The rows of the benchmark of the console, with their goals. Each row has a broker of its own. */
import { join } from 'node:path'
import { weighAssets } from '../../test/browser/browser.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { prepareBroker } from '../brokers.ts'
import type { Finding, Must } from '../finding.ts'
import { packageIn } from '../install.ts'
import { load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { compareIdle, inTurn } from '../rounds.ts'
import { Stage, searchWithKcat, WHOLE_SCAN } from './stage.ts'

export interface Bench {
  /** The folder in which the package is installed. */
  readonly folder: string
  /** The folder with the package of an older commit, if there is one. */
  readonly baseFolder: string | undefined
  readonly rounds: number
  readonly seconds: number
  scaled(count: number): number
}

type Row = (bench: Bench) => Promise<Finding[]>

const budget = (atMost: number, aim?: number): Must => ({ of: 'value', atMost, aim })
const factor = (atMost: number, aim?: number): Must => ({ of: 'ratio', atMost, aim })

function finding(what: string, unit: string, [ours = [], theirs = []]: number[][], must?: Must): Finding {
  return { what, unit, ours, theirs, must }
}

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await work()
  return performance.now() - began
}

const assets: Row = async ({ folder }) => {
  await using stage = await Stage.start(folder)
  const { firstPageBytes, allBytes } = await weighAssets(
    await stage.open(''),
    join(packageIn(folder), 'dist'),
  )
  return [
    finding('the first page, gzipped', 'kB', [[firstPageBytes / 1e3]], budget(80, 50)),
    finding('all files, gzipped', 'kB', [[allBytes / 1e3]], budget(250, 150)),
  ]
}

const unasked: Row = async ({ folder, baseFolder, rounds }) => {
  const off = { 'loggerhead.console.enable': 'false' }
  const sides = [
    () => prepareBroker('unasked', { kind: 'loggerhead' }, folder),
    () =>
      prepareBroker('without', { kind: 'loggerhead', settings: baseFolder ? {} : off }, baseFolder ?? folder),
  ]
  const what = `a broker without visitors, against ${baseFolder ? 'the older commit' : 'one with the console off'}`
  return compareIdle(what, sides, 3 * rounds)
}

/** Health checks follow each other without a pause, so the slowest shows the longest turn of the broker. */
const firstVisit: Row = async ({ folder, rounds }) => {
  const slowest = await inTurn([folder], rounds, async () => {
    await using stage = await Stage.start(folder)
    const get = async (path: string) => (await fetch(stage.url + path)).text()
    for (let count = 0; count < 50; count++) await Promise.all([get('/health/live'), get('/health/live')])
    let [isLoaded, longestMs] = [false, 0]
    const visit = get('/')
      .then(() => get('/api/v1/overview'))
      .finally(() => (isLoaded = true))
    while (!isLoaded) longestMs = Math.max(longestMs, await msOf(() => get('/health/live')))
    await visit
    return longestMs
  })
  return [finding('the slowest health check while the first visit loads the code', 'ms', slowest, budget(20))]
}

const lists: Row = async ({ folder, rounds, scaled }) => {
  await using stage = await Stage.start(folder)
  const [topics, groups] = [scaled(5_000), scaled(10_000)]
  await stage.populate(topics, groups)
  const tables = ['Topics', 'Groups']
  const samples = await inTurn(tables, rounds, table => stage.msToFirstRow(table.toLowerCase(), table))
  return tables.map((table, index) =>
    finding(
      `${table}: first rows on screen, with ${topics} topics and ${groups} groups`,
      'ms',
      [samples[index]!],
      budget(1_000, 300),
    ),
  )
}

const newest: Row = async ({ folder, rounds, scaled }) => {
  await using stage = await Stage.start(folder)
  await stage.fill('large', 100, scaled(10e9))
  await settleDisk(folder)
  const what = `the newest 50 records of ${scaled(10e9) / 1e9} GB in 100 partitions`
  const answered = await inTurn([stage], 3 * rounds, () => msOf(() => stage.search({ topic: 'large' }, 50)))
  const shown = await inTurn([stage], rounds, () => stage.msToFirstRow('records?topic=large', 'Records'))
  return [
    finding(what, 'ms', answered, budget(500, 150)),
    finding(`${what}, the first time`, 'ms', [answered[0]!.slice(0, 1)]),
    finding(`${what}, on screen in a new tab`, 'ms', shown),
  ]
}

const search: Row = async ({ folder, rounds, scaled }) => {
  await using stage = await Stage.start(folder)
  await stage.fill('haystack', 10, scaled(1e9))
  const sides = [() => stage.search(WHOLE_SCAN, 1), () => searchWithKcat(stage.broker)]
  await sides[0]!()
  const speeds = await inTurn(sides, rounds, async side => scaled(1e9) / 1e3 / (await msOf(side)))
  return [
    finding(`text search through ${scaled(1e9) / 1e9} GB, against kcat and grep`, 'MB/s', speeds, {
      of: 'ratio',
      atLeast: 1,
      aim: 3,
    }),
  ]
}

/** A browser would compete with the broker for its cores. So this row repeats the requests of real tabs. */
const tabs: Row = async bench => {
  await using stage = await Stage.start(bench.folder)
  await stage.populate(20, 20)
  await stage.broker.createTopic('paced')
  const bodies: string[] = []
  for (const view of [
    '',
    'topics',
    'groups',
    'raft?topic=paced&partition=0',
    'records?topic=paced&live=true',
  ]) {
    const page = await stage.open(view)
    await page.waitForTimeout(1_000)
    const asked = page.waitForRequest(/\/live$/)
    await page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`)
    bodies.push((await asked).postData()!)
    await page.context().close()
  }
  await stage.closeBrowser()
  const follow = async (body: string, signal: AbortSignal) =>
    (await stage.post('live', body, signal)).body!.pipeTo(new WritableStream())
  const p99s = await p99sBeside(stage, bench, signal => Promise.all(bodies.map(body => follow(body, signal))))
  return [
    finding('p99 of producers with five tabs, one a live tail, against none', 'ms', p99s, factor(1.1, 1)),
  ]
}

/** Returns the p99 of 1,000 requests a second, with some work beside them and without it. */
async function p99sBeside(
  stage: Stage,
  { rounds, seconds }: Bench,
  work: (signal: AbortSignal) => Promise<unknown>,
) {
  await stage.broker.createTopic('paced')
  const measure = async (beside: typeof work) => {
    const end = new AbortController()
    const working = beside(end.signal).catch(error => {
      if (!end.signal.aborted) throw error
    })
    const producing = load('latency', stage.broker, { topic: 'paced', rate: 1_000, records: 1, seconds })
    const [{ p99Ms }] = await Promise.all([producing.finally(() => end.abort()), working])
    return p99Ms
  }
  await measure(work)
  return inTurn([work, async () => {}], rounds, measure)
}

const tail: Row = async ({ folder, scaled }) => {
  await using stage = await Stage.start(folder)
  await stage.broker.createTopic('flood')
  const page = await stage.open('records?topic=flood&live=true')
  const tools = await page.context().newCDPSession(page)
  const firstRow = () => page.locator('table[aria-label=Records] tbody tr').first().textContent()
  const seconds = scaled(600)
  let [hasEnded, heapBytes, before] = [false, 0, await firstRow()]
  const watch = async () => {
    for (let count = 1; !hasEnded; count++) {
      heapBytes = Math.max(heapBytes, (await tools.send('Runtime.getHeapUsage')).usedSize)
      await sleep(1_000)
      if (count % 5 > 0 || hasEnded) continue
      const now = await firstRow()
      if (now === before) throw new Error('void: the tail has stopped')
      before = now
    }
  }
  const flood = load('latency', stage.broker, { topic: 'flood', rate: 500, records: 100, seconds })
  const [{ requestsPerSecond }] = await Promise.all([flood.finally(() => (hasEnded = true)), watch()])
  const what = `the largest heap of a tab in ${seconds} s of live tail at ${Math.round(requestsPerSecond) * 100} records/s`
  return [finding(what, 'MB', [[heapBytes / 1e6]], budget(100))]
}

/** The rows by the names for `--rows`. */
export const rows: Readonly<Record<string, Row>> = {
  assets,
  unasked,
  'first-visit': firstVisit,
  lists,
  newest,
  search,
  tabs,
  tail,
}
