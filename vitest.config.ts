import { readFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { commit } from './test/support/harness/commit.ts'
import { byEffort } from './test/support/harness/effort.ts'
import { slowFilesLeftOut } from './test/support/harness/rotation.ts'
import { listFiles, root, SourceFile } from './test/support/harness/source-files.ts'

const files = [...listFiles('src'), ...listFiles('test')].filter(path => path.endsWith('.test.ts'))
const having = (pattern: RegExp) => files.filter(path => pattern.test(readFileSync(join(root, path), 'utf8')))

/** Files of which all tests have the tag `system`. */
const system = having(/^ \* @module-tag system$/m)

/** Files that need Chromium. */
const browser = files.filter(path => path.startsWith('test/browser/'))

/**
 * Files that need a process of their own, because they measure the process or check when a module is loaded.
 */
const isolated = [
  ...having(/\b(?:memoryUsage|getActiveResourcesInfo|instant-crypto|syncBuiltinESMExports)\b/),
  'src/base/crc32c.test.ts',
  'src/base/metrics.test.ts',
  'src/broker/metrics/broker-metrics.test.ts',
  'src/protocol/errors.test.ts',
  'src/protocol/compression/native-library.test.ts',
]

/** Returns whether the cases of a test depend on the seeds or the effort, perhaps through a shared file. */
function isRandomized(test: string): boolean {
  const reached = new Set([test])
  for (const file of reached)
    for (const { path = '' } of new SourceFile(file).imports)
      if (/^test\/.*\.ts$|\.contract\.ts$/.test(path)) reached.add(path)
  return ['commit', 'effort'].some(name => reached.has(`test/support/harness/${name}.ts`))
}

const quick = files.filter(path => !system.includes(path) && !browser.includes(path))

/**
 * The files that may have tests of the tier that runs. vitest would load the others, only to skip all their
 * tests.
 */
const tiers: Record<string, string[]> = {
  unit: quick,
  get random() {
    return quick.filter(isRandomized)
  },
  system: having(/@module-tag|\btags\b/).filter(path => !browser.includes(path)),
  browser,
}
const tier = process.env.TEST_TIER ?? ''
const leftOut = tier === 'system' || tier === 'browser' ? slowFilesLeftOut() : []
const chosen = (tiers[tier] ?? files).filter(path => !leftOut.includes(path))

export default defineConfig({
  test: {
    tags: [{ name: 'system', description: 'starts programs, or takes more than a second' }],
    setupFiles: ['test/support/harness/vitest-setup.ts'],
    // The commands that tests start must not find the developer's profiles, which lead to real clusters.
    env: {
      LOGGERHEAD_COMMIT: commit,
      LOGGERHEAD_PROFILE: '',
      XDG_CONFIG_HOME: join(tmpdir(), `loggerhead-config-${process.pid}`),
    },
    // These limits only end tests that hang.
    testTimeout: byEffort({ quick: 90_000, ci: 600_000, long: 7_200_000 }),
    hookTimeout: 90_000,
    expect: { poll: { timeout: 15_000 } },
    // Node runs the sources itself. Vite's module runner calls a getter for each use of an imported name.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    unstubEnvs: true,
    pool: 'forks',
    // With a large young generation, the processes spend less time on garbage collection.
    execArgv: ['--min-semi-space-size=64', '--max-semi-space-size=64'],
    // Some tests mostly wait, so there are more processes than cores. A browser has processes of its own.
    maxWorkers: Math.ceil(availableParallelism() * (tier === 'browser' ? 0.75 : 1.5)),
    projects: [
      { extends: true, test: { name: 'isolated', include: chosen.filter(path => isolated.includes(path)) } },
      {
        extends: true,
        // A process runs many of these files, so it loads and compiles the sources only once.
        test: { name: 'shared', include: chosen.filter(path => !isolated.includes(path)), isolate: false },
      },
    ],
  },
})
