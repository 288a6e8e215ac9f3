/**
 * Prints one line of progress, and the failures. It leaves out vitest's totals, which count the tests of the
 * other tiers as skipped.
 */
import { MinimalReporter, type TestModule, type TestSpecification } from 'vitest/node'

const DOTS = 50

export default class BriefReporter extends MinimalReporter {
  #total = 0
  #done = 0

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files)
    this.#total = files.length
    process.stdout.write(`${files.length} test files `)
  }

  override onTestModuleEnd(file: TestModule): void {
    if (file.state() === 'failed') process.stdout.write('\n')
    super.onTestModuleEnd(file)
    const dots = () => Math.floor((DOTS * this.#done) / this.#total)
    const before = dots()
    this.#done++
    process.stdout.write('.'.repeat(dots() - before) + (this.#done === this.#total ? '\n' : ''))
  }

  override reportTestSummary(): void {}
}
