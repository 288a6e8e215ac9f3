/**
 * Tests what `.ci/run` decides: the slice, second tries and the deadline. The real steps take many minutes,
 * so a script takes the place of npm.
 *
 * @module-tag system
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

interface Options {
  commit?: string
  args?: readonly string[]
  deadlineSeconds?: number
  /** Lines of shell that run in place of npm, before it reports one passed test. */
  npm?: string
}

/** Returns the result of a run, with the arguments of all calls of npm. */
async function ci({ commit = '0000000', args = [], deadlineSeconds = 600, npm = '' }: Options) {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-ci-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, '.ci'))
  const write = (path: string, text: string) => writeFileSync(join(folder, path), text, { mode: 0o755 })
  const script = readFileSync(join(root, '.ci/run'), 'utf8')
  write('.ci/run', script.replace(/^deadline=.*/m, `deadline=${deadlineSeconds}`))
  for (const name of ['prepare', 'start-check']) write(`.ci/${name}`, '#!/bin/sh\n')
  write('npm', `#!/bin/sh\necho "$*" >> calls\n${npm}\necho '1 passed, 0 failed'\n`)
  write('calls', '')
  const env = { ...process.env, LOGGERHEAD_COMMIT: commit, PATH: `${folder}${delimiter}${process.env.PATH}` }
  const result = await run(join(folder, '.ci/run'), args, { env })
  return { ...result, calls: readFileSync(join(folder, 'calls'), 'utf8').split('\n').slice(0, -1) }
}

const onLinux = test.runIf(process.platform === 'linux')
const stepsOf = (calls: readonly string[]) =>
  new Set(
    calls.map(call => call.replace(/ (?:-- )?--(?:slice [\d/]+|live|(?:sample|seed|kills) \d+)| --$/g, '')),
  )

onLinux('the six slices together have every step of --all, and each says what it leaves out', async () => {
  const runs = await Promise.all([...'012345'].map(digit => ci({ commit: `000000${digit}` })))
  const all = await ci({ args: ['--all'] })
  expect(stepsOf(runs.flatMap(({ calls }) => calls))).toEqual(stepsOf(all.calls))
  expect(runs.flatMap(({ calls }) => calls).filter(call => call.includes('--docker'))).toEqual(
    ['1/2', '2/2'].map(half => `run compat -- --docker --slice ${half}`),
  )
  expect(all.calls).toContain('run compat -- --live')
  expect(all.stdout).not.toContain('LEFT OUT')
  for (const [index, { calls, stdout }] of runs.entries()) {
    expect(calls).toEqual(
      expect.arrayContaining(['test', 'run test:system', 'run costs', `run crash -- --slice ${index + 1}`]),
    )
    expect(stdout).toMatch(/^LEFT OUT: \w+: the whole step/m)
  }
})

onLinux('a failed step gets no second try, and the output says how to repeat it', async () => {
  const { code, calls, stdout } = await ci({ args: ['load'], npm: "echo '0 passed, 1 failed'; exit 1" })
  expect({ code, calls }).toEqual({ code: 1, calls: ['run load'] })
  expect(stdout).toMatch(/repeat it with: LOGGERHEAD_COMMIT=0000000 LOGGERHEAD_EFFORT=\w+ npm run load/)
  expect(stdout).toMatch(/\n0 passed, 1 failed\n$/)
})

onLinux('a step in which only measurements have failed runs once more', async () => {
  const slow = "echo 'FAILED  too slow'; exit 75"
  const once = await ci({ args: ['load'], npm: `[ -e tried ] || { touch tried; ${slow}; }` })
  expect(once).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('UNSTEADY: load ran again after: too slow'),
  })
  expect(await ci({ args: ['load'], npm: slow })).toMatchObject({ code: 1, calls: ['run load', 'run load'] })
})

onLinux('the deadline ends the step that runs, and fails those after it', async () => {
  const { code, calls, stdout } = await ci({ args: ['tests', 'chaos'], deadlineSeconds: 3, npm: 'sleep 600' })
  expect({ code, calls }).toEqual({ code: 1, calls: ['test'] })
  expect(stdout).toContain('FAILED chaos did not end before the deadline')
  expect(stdout).toMatch(/\n0 passed, 2 failed\n$/)
})

onLinux('a process that a step leaves behind does not delay the run', async () => {
  expect(await ci({ args: ['tests'], npm: 'sleep 600 &' })).toMatchObject({ code: 0 })
})

onLinux('Ctrl-C ends the run with an error, before the next step', async () => {
  const npm = "kill -INT $(cut -d' ' -f4 /proc/$PPID/stat); sleep 600"
  expect(await ci({ args: ['tests', 'chaos'], npm })).toMatchObject({ code: 130, calls: ['test'] })
})

onLinux('the output ends with the ten slowest files of all steps', async () => {
  const npm = 'for n in 1 2 3 4 5 6; do echo "   $n$#.0 s  test/$n$#.test.ts"; done'
  const { stdout } = await ci({ args: ['tests', 'system'], npm })
  const seconds = stdout.split('the ten slowest files:')[1]!.match(/\d+(?=\.0 s)/g)
  expect(seconds?.join(' ')).toBe('62 61 52 51 42 41 32 31 22 21')
})

onLinux('an unknown step is refused, instead of passing without a test', async () => {
  expect(await ci({ args: ['test'] })).toMatchObject({
    code: 2,
    calls: [],
    stderr: expect.stringContaining('no step test'),
  })
})
