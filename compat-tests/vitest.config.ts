import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { currentBuild } from '../scripts/current-build.ts'

const here = fileURLToPath(new URL('.', import.meta.url))
const dist = currentBuild()

export default defineConfig({
  resolve: {
    // The suites import the package by its name, as an application does.
    alias: [
      { find: /^loggerhead$/, replacement: `${dist}/index.js` },
      { find: /^loggerhead\/vitest$/, replacement: `${dist}/vitest.js` },
    ],
  },
  test: {
    root: here,
    include: ['**/*.test.ts'],
    exclude: ['**/node_modules/**', 'docker/**'],
    // Node loads the build by itself, as it loads an installed package.
    server: { deps: { external: [/\/\.build\//] } },
    globalSetup: [`${here}/support/global-setup.ts`],
    testTimeout: 60_000,
    hookTimeout: 120_000,
    pool: 'forks',
    maxWorkers: 2,
    // kafkajs sets timers with negative delays. Without this option, Node prints a warning for each of them.
    execArgv: ['--disable-warning=TimeoutNegativeWarning'],
  },
})
