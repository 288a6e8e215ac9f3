import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'

const here = fileURLToPath(new URL('.', import.meta.url))
/** Suites that talk to one broker, which would have to lead everything. */
const ofOneBroker = [
  'cli/**',
  'exchange/**',
  'kafka-tools/admin.test.ts',
  'raw-frames/**',
  'transactions/{epochs,raw-*,tools}.test.ts',
]
/** Suites that only run with --long. */
const longOnes = [
  'cluster/{securing,upgrade}.test.ts',
  'etcd/kubernetes.test.ts',
  'security/{rights,rules,tools}.test.ts',
  'transactions/{epochs,streams-cluster}.test.ts',
]

export default defineConfig({
  resolve: {
    // The suites import the package by its name, as an application does.
    alias: [
      { find: /^loggerhead$/, replacement: `${here}/../src/index.ts` },
      { find: /^loggerhead\/vitest$/, replacement: `${here}/../src/vitest.ts` },
    ],
  },
  test: {
    root: here,
    include: ['**/*.test.ts'],
    exclude: [
      '**/node_modules/**',
      'docker/**',
      ...(process.env.COMPAT_CLUSTER ? ofOneBroker : []),
      ...(process.env.COMPAT_LONG ? [] : longOnes),
    ],
    globalSetup: [`${here}/support/global-setup.ts`],
    testTimeout: 60_000,
    hookTimeout: 120_000,
    pool: 'forks',
    maxWorkers: 2,
    // kafkajs sets timers with negative delays. Without this option, Node prints a warning for each of them.
    execArgv: ['--disable-warning=TimeoutNegativeWarning'],
  },
})
