/**
 * The command line that the benchmarks of objects, volumes and file systems share.
 *
 * A figure is the median of its rounds, and a ratio that of the rounds' ratios. Each row has new servers. A
 * row that cannot be measured says why, and the next one goes on.
 */
import { rmSync } from 'node:fs'
import { mkdtemp, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { TABLE_HEAD } from '../figure-text.ts'
import { installPackage } from '../install.ts'
import { buildLoad } from '../load.ts'
import { hostFacts } from '../machine.ts'
import { type Options, printFailure } from './bench.ts'

interface Group<B> {
  readonly name: string
  readonly rows: Readonly<Record<string, (bench: B) => Promise<void>>>
  readonly peers: readonly string[]
  /** The room that the largest row needs if the broker frees nothing. */
  readonly diskBytes: number
  /** The default factor for sizes, if the full ones take too long. */
  readonly scale?: number
  /** The default length of a run, if 2 s are too short. */
  readonly seconds?: number
  /** A sentence about the programs that the rows need. */
  readonly needs: string
  /** Builds the load generator of the group, if it has one of its own. */
  build?(): Promise<unknown>
  open(options: Options): B
}

const usageOf = <B>({
  name,
  rows,
  peers,
  diskBytes,
  needs,
  scale = 1,
  seconds = 2,
}: Group<B>) => `npm run bench -- ${name} [options]
  --rows a,b     ${Object.keys(rows).join(', ')}
  --peers a,b    ${[...peers, 'none'].join(', ')}
  --rounds N     runs of each side (3)
  --seconds N    seconds of a run (${seconds})
  --scale N      factor for all sizes (${scale})
  --quick        only tries the rows out, with a hundredth of the sizes and one short round
  --profile DIR  each broker leaves a CPU profile there
It needs ${diskBytes / 1e9} GB in TMPDIR at scale 1. ${needs}`

export async function runGroup<B extends AsyncDisposable>(group: Group<B>): Promise<void> {
  const { values } = parseArgs({
    args: process.argv.slice(3),
    options: {
      rows: { type: 'string', default: Object.keys(group.rows).join(',') },
      peers: { type: 'string', default: group.peers.join(',') || 'none' },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      scale: { type: 'string' },
      profile: { type: 'string' },
      quick: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return console.log(usageOf(group))
  const namesIn = (list: string, known: readonly string[]) => {
    const unknown = list.split(',').find(name => !known.includes(name))
    if (unknown !== undefined) throw new Error(`there is no row or peer ${unknown}\n${usageOf(group)}`)
    return list.split(',')
  }
  const wanted = namesIn(values.rows, Object.keys(group.rows))
  const options = {
    peers: namesIn(values.peers, [...group.peers, 'none']),
    rounds: Number(values.rounds ?? (values.quick ? 1 : 3)),
    seconds: Number(values.seconds ?? (values.quick ? 0.3 : (group.seconds ?? 2))),
    scale: Number(values.scale ?? (values.quick ? 0.01 : (group.scale ?? 1))),
    profile: values.profile && resolve(values.profile),
    folder: await mkdtemp(join(tmpdir(), `loggerhead-${group.name}-`)),
  }
  // This also runs after Ctrl-C, which would otherwise leave gigabytes.
  process.on('exit', () => rmSync(options.folder, { recursive: true, force: true, maxRetries: 5 }))
  await measure(group, wanted, options)
}

async function measure<B extends AsyncDisposable>(group: Group<B>, wanted: string[], options: Options) {
  const { folder, scale, peers } = options
  const { bavail, bsize } = await statfs(folder)
  if (bavail * bsize < group.diskBytes * scale)
    throw new Error(`${folder} has too little room\n${usageOf(group)}`)
  await Promise.all([installPackage(folder), buildLoad(), group.build?.()])
  const facts = await hostFacts(folder, `peers: ${peers.join(', ')}`)
  console.log(`${facts.map(fact => `- ${fact}\n`).join('')}\n${TABLE_HEAD}`)
  for (const name of wanted) {
    const began = performance.now()
    const bench = group.open(options)
    await group.rows[name]!(bench).catch(error => printFailure(name, error))
    await bench[Symbol.asyncDispose]()
    console.error(`(${name} took ${Math.round((performance.now() - began) / 1_000)} s)`)
  }
}
