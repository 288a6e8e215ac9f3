/** Writes the results of vitest to the file that `vitest-run.ts` reads. */
import { writeFileSync } from 'node:fs'
import { relative, sep } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'
import { root } from './source-files.ts'
import type { FileResult } from './vitest-run.ts'

export default class ResultReporter implements Reporter {
  onTestRunEnd: Reporter['onTestRunEnd'] = (modules, unhandledErrors, reason) => {
    writeFileSync(process.env.TEST_RESULTS!, JSON.stringify(modules.map(resultOf)))
    // The file has the failed tests. The exit code reports only the other errors, so that none hides the
    // other.
    if (reason === 'failed' && unhandledErrors.length === 0) process.exitCode = 0
  }
}

function resultOf(file: TestModule): FileResult {
  const tests = Array.from(file.children.allTests(), test => ({
    name: test.fullName,
    state: test.result().state,
    seconds: (test.diagnostic()?.duration ?? 0) / 1_000,
    isSystem: test.tags.includes('system'),
  }))
  const hasError = [file, ...file.children.allSuites()].some(one => one.errors().length > 0)
  const path = relative(root, file.moduleId).replaceAll(sep, '/')
  return { path, seconds: file.diagnostic().duration / 1_000, tests, hasError }
}
