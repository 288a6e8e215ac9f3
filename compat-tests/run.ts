/**
 * Installs the clients, checks the types, and runs the suites whose path contains one of the words.
 *
 * Without --live, a suite compares Loggerhead with its recording. A suite whose recording is stale runs live.
 * The last line is `N passed, N failed`. If scenarios were skipped, the line before it has their number.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { currentBuild } from '../scripts/current-build.ts'
import { installLocked } from '../scripts/install-locked.ts'
import { printLeftOut, rotate } from '../test/support/harness/rotation.ts'
import {
  type FileResult,
  namesOf,
  printSlowestFiles,
  runNode,
  runVitest,
} from '../test/support/harness/vitest-run.ts'
import {
  contradictions,
  readRecording,
  readUsedAnswers,
  suitesFolder,
  whyStale,
  writeRecording,
} from './support/recordings.ts'
import { identityOf } from './support/suite-identity.ts'
import * as list from './support/suites.ts'

const usage = `npm run compat -- [OPTIONS] [WORDS]

  --live      starts Apache Kafka and etcd for all suites, and verifies their recordings
  --record    records the answers of the suites that ran live and passed
  --long      is live, and adds three nodes of Apache Kafka, all logins, MirrorMaker 2, h2spec, Kubernetes, Helm,
              Linux in QEMU and all of ACME
  --cluster   uses three nodes of Loggerhead in place of one broker
  --docker    builds the image, and runs the suites in docker/
  --slice N   runs one of the six slices of the rotation, or a part such as 1/2`

const { values, positionals: words } = readArguments()
const isLive = values.live || values.long
if (values.record && (values.long || values.cluster))
  fail('--record records the short form against one broker, so leave out --long and --cluster')

if (!installLocked(suitesFolder, 'compat-tests: installing clients (once)'))
  fail('`npm ci` failed; its message is above')
currentBuild()

const suites = chooseSuites()
const identities = new Map(suites.filter(list.hasRecording).map(suite => [suite, identityOf(suite)]))
const stale = suites.filter(isStale)
const live = isLive ? suites : stale
const scratch = mkdtempSync(join(tmpdir(), 'loggerhead-compat-run-'))
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }))

const counts = { passed: 0, failed: 0 }
const count = (isGood: boolean) => counts[isGood ? 'passed' : 'failed']++
count(await runNode(['node_modules/typescript/bin/tsc', '--noEmit', '-p', suitesFolder]))
const { files, passed, failed, skipped } = await play(suites)
counts.passed += passed
counts.failed += failed
for (const file of files) conclude(await secondTry(file))

printSlowestFiles(files)
if (skipped > 0) console.log(`${skipped} skipped`)
console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed === 0 ? 0 : 1

function readArguments() {
  const flag = { type: 'boolean', default: false } as const
  const flags = { live: flag, record: flag, long: flag, cluster: flag, docker: flag }
  try {
    return parseArgs({ allowPositionals: true, options: { ...flags, slice: { type: 'string' } } })
  } catch (error) {
    return fail(`${(error as Error).message.split('. ')[0]}\n\n${usage}`)
  }
}

function chooseSuites(): string[] {
  const has = (word: string) => (suite: string) => `compat-tests/${suite}`.includes(word)
  const unknown = words.find(word => !list.suites.some(has(word)))
  if (unknown) fail(`no suite has "${unknown}" in its path; the suites are the test files in compat-tests/`)
  let wanted = list.suites.filter(
    suite =>
      list.isOfImage(suite) === values.docker &&
      !(values.cluster && list.needsOneBroker(suite)) &&
      (words.length === 0 || words.some(word => has(word)(suite))),
  )
  const leaveOut = (reason: string, names: readonly string[]) => {
    printLeftOut(
      reason,
      names.map(name => name.replace('.test.ts', '')),
    )
    wanted = wanted.filter(suite => !names.includes(suite))
  }
  if (!values.long) leaveOut('suites that need --long', wanted.filter(list.isLong))
  if (!isLive) leaveOut('suites that need --live', wanted.filter(list.needsLivePeer))
  leaveOut('suites of the other slices', rotate(wanted, values.slice, list.isAlwaysRun).leftOut)
  if (wanted.length === 0) fail(`these options leave no suite to run\n\n${usage}`)
  return wanted
}

function isStale(suite: string): boolean {
  const identity = identities.get(suite)
  const reason = identity && whyStale(readRecording(suite), identity)
  if (reason && !values.record)
    console.log(`STALE: ${suite} runs live, because ${reason}. Renew it: npm run compat -- --record ${suite}`)
  return reason !== undefined
}

function play(chosen: readonly string[]) {
  const config = join(suitesFolder, values.docker ? 'docker' : '.', 'vitest.config.ts')
  const env = {
    COMPAT_LIVE: live.join(','),
    COMPAT_SCRATCH: scratch,
    ...(chosen.some(suite => live.includes(suite) && list.usesSharedKafka(suite)) && { COMPAT_KAFKA: 'yes' }),
    ...(values.long && { COMPAT_LONG: 'yes' }),
    ...(values.cluster && { COMPAT_CLUSTER: 'yes' }),
  }
  return runVitest(['--config', config, ...chosen.map(suite => join(suitesFolder, suite))], { env })
}

function suiteOf({ path }: FileResult): string {
  return path.slice('compat-tests/'.length)
}

/** Repeats a failed suite if it may have a second try, and returns the result that counts. */
async function secondTry(file: FileResult): Promise<FileResult> {
  const failures = namesOf(file, 'failed')
  if (failures.length === 0 || file.hasError || !list.measuresTimes(suiteOf(file))) return file
  const again = await play([suiteOf(file)])
  if (again.failed > 0) return file
  for (const name of failures) console.log(`UNSTEADY: failed, but passed when it ran again: ${name}`)
  counts.failed -= failures.length
  counts.passed += failures.length
  return again.files[0]!
}

/** Records the answers that a suite has used, or verifies that they are those of its recording. */
function conclude(file: FileResult): void {
  const suite = suiteOf(file)
  const identity = identities.get(suite)
  if (!identity) return
  const answers = readUsedAnswers(scratch, suite)
  const isComplete = !file.hasError && file.tests.every(({ state }) => state === 'passed')
  if (values.record && live.includes(suite)) {
    if (isComplete) writeRecording(suite, { ...identity, answers })
    console.log(
      isComplete
        ? `recorded ${suite}`
        : `FAILED  ${suite} is not recorded: some tests failed or were skipped`,
    )
    count(isComplete)
  } else if (!stale.includes(suite)) {
    const titles = contradictions(
      readRecording(suite)!,
      answers,
      isComplete && !values.long && !values.cluster,
    )
    for (const title of titles)
      console.log(
        `FAILED  ${suite}: the recording differs from this run in "${title}"; see how with --live --record`,
      )
    count(titles.length === 0)
  }
}

function fail(why: string): never {
  console.error(`compat-tests: ${why}`)
  console.log('0 passed, 1 failed')
  process.exit(1)
}
