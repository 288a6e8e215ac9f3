import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'

/**
 * Tests that need a process of their own: they start programs, measure a process, or check when a module is
 * loaded. Tests that run for seconds are here too, because the other files are divided among the processes by
 * number.
 */
const ISOLATED = [
  'test/**/*.test.ts',
  'src/*.test.ts',
  'src/{cli,embedded}/**/*.test.ts',
  'src/base/{crc32c,metrics}.test.ts',
  'src/broker/metrics/broker-metrics.test.ts',
  'src/protocol/errors.test.ts',
  'src/protocol/compression/native-library.test.ts',
  'src/**/*{.fuzz,-crash}.test.ts',
  'src/storage/{lsm/lsm,btree/btree,btree/tree,engine/logged-engine}.test.ts',
]

export default defineConfig({
  test: {
    // These limits only end tests that hang. On a slow machine, the longest tests take 20 seconds.
    testTimeout: 90_000,
    hookTimeout: 90_000,
    expect: { poll: { timeout: 15_000 } },
    pool: 'forks',
    // Some tests mostly wait, so there are more processes than cores.
    maxWorkers: Math.ceil(availableParallelism() * 1.5),
    projects: [
      { extends: true, test: { name: 'isolated', include: ISOLATED } },
      {
        extends: true,
        // A process runs many of these files, which saves a quarter of the time.
        test: { name: 'shared', include: ['src/**/*.test.ts'], exclude: ISOLATED, isolate: false },
      },
    ],
  },
})
