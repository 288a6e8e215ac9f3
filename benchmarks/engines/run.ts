/**
 * `npm run bench -- engines`: compares Loggerhead's storage engines with two others, LevelDB and LMDB. Prints
 * the figures of each workload as soon as it is complete, then the goals. The exit code is 1 if a workload
 * fails or a goal is missed. `--write` also updates the documentation.
 */
import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { verdict } from '../finding.ts'
import { hostFacts } from '../machine.ts'
import { limitLines, limitTable } from './cold-limits.ts'
import { judge, judgeCold } from './goals.ts'
import { type Form, forms, MEMORY_CACHE_BYTES } from './options.ts'
import { writeColdPart, writeMainPart } from './pages.ts'
import { installPeers, peerVersions } from './peers.ts'
import { figureLines, goalLine, goalText, workloadText } from './report.ts'
import { emptyProcessBytes, NotHere, Runner } from './runner.ts'
import { measureStrategies, strategyLine, strategyTable } from './sync-strategies.ts'
import { falsePositives } from './work/filter.ts'
import { COLD, type Workload, workloads } from './workloads.ts'

/** The name of the group of measurements that use only the write-ahead log, without an engine. */
const LOG = 'log'
const allGroups = [...new Set(workloads.map(({ group }) => group)), LOG]
const MIB = 2 ** 20

const usage = `npm run bench -- engines [options]
  --only a,b      run only these groups: ${allGroups.join(', ')}
  --quick         100,000 keys, one round: a first impression
  --long          10,000,000 keys: about an hour
  --rounds N      rounds of A B (3; with --quick 1, with --long 2)
  --folder DIR    the folder for the engines' files, up to 1 GB, with --long 20 GB (the system's temporary folder)
  --json          print a line of JSON for each figure; the text goes to standard error
  --write         update docs/reference/engines.md and its charts; memory is then measured with 10,000,000 keys.
                  With --only ${COLD}, update only the section on cold reads`

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    only: { type: 'string' },
    quick: { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    rounds: { type: 'string' },
    folder: { type: 'string', default: tmpdir() },
    json: { type: 'boolean', default: false },
    write: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

function chosenGroups(): string[] {
  const chosen = values.only?.split(',') ?? allGroups
  const unknown = chosen.filter(group => !allGroups.includes(group))
  if (unknown.length > 0) throw new Error(`there is no ${unknown.join(', ')}\n${usage}`)
  if (values.write && values.only !== undefined && values.only !== COLD)
    throw new Error(`--write needs all groups, or --only ${COLD}`)
  return chosen
}

function chosenForm(): Form {
  const form = values.quick ? forms.quick : values.long ? forms.long : forms.usual
  const rounds = Number(values.rounds ?? form.rounds)
  if (!values.write) return { ...form, rounds }
  // The goal for memory applies to stores with 10,000,000 keys. The documentation therefore shows the memory
  // for this number of keys, even if the other workloads use fewer.
  const { memoryKeys, secondsMax } = forms.long
  return { ...form, rounds, memoryKeys, secondsMax }
}

async function main(): Promise<number> {
  const groups = chosenGroups()
  const form = chosenForm()
  installPeers()
  const folder = await mkdtemp(join(values.folder, 'loggerhead-engines-'))
  // Removes the engines' files even if the run fails, because they can occupy gigabytes.
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  const facts = await hostFacts(folder, peerVersions('classic-level', 'lmdb').join(', '))
  say(facts.join('\n'))
  const runner = new Runner(form, folder)
  const { figures, limits } = runner
  const chosen = workloads.filter(
    ({ group, isDetail }) => groups.includes(group) && !(values.quick && isDetail),
  )
  const failures = await runAll(runner, chosen)
  const findings = judge(figures, {
    falsePositives: await falsePositives(form.keys),
    emptyProcessMiB: (await emptyProcessBytes()) / MIB,
    cacheMiB: MEMORY_CACHE_BYTES / MIB,
    memoryKeys: form.memoryKeys,
  })
  const cold = judgeCold(figures, chosen)
  const all = [...findings, ...cold]
  for (const finding of all) print(goalText(finding), [goalLine(finding)])
  if (limits.lsm.length > 0) print(limitTable(figures, limits).join('\n'), limitLines(limits))
  const strategies = groups.includes(LOG) ? await measureStrategies(folder, form, say) : []
  if (strategies.length > 0) print(strategyTable(strategies).join('\n'), strategies.map(strategyLine))
  const command = `npm run bench -- ${process.argv.slice(2).join(' ')}`
  const found = { command, facts, figures }
  if (values.write) await writeColdPart({ ...found, findings: cold })
  if (values.write && !values.only) await writeMainPart({ ...found, findings }, chosen)
  return failures > 0 || all.some(finding => verdict(finding) === 'fail') ? 1 : 0
}

/** Runs the workloads, and returns the number of failures. */
async function runAll(runner: Runner, chosen: readonly Workload[]): Promise<number> {
  let failures = 0
  for (const workload of chosen) {
    try {
      await runner.run(workload)
      print(workloadText(runner.figures, workload), figureLines(runner.figures, workload))
    } catch (error) {
      const isSkipped = error instanceof NotHere
      if (!isSkipped) failures++
      say(
        `${workload.id}: ${isSkipped ? 'SKIPPED' : 'FAILED'}: ${error instanceof Error ? error.message : error}`,
      )
    }
  }
  return failures
}

/** Prints a result. With `--json`, standard output gets only the JSON lines, so that programs can read it. */
function print(text: string, lines: readonly string[]): void {
  say(text)
  if (values.json) for (const line of lines) console.log(line)
}

function say(text: string): void {
  if (values.json) console.error(text)
  else console.log(text)
}

if (values.help) console.log(usage)
else process.exitCode = await main()
