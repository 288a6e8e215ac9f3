/** Runs the first programs of the guides that need a client. `test/docs/guides.test.ts` runs the others. */
import { expect, test } from 'vitest'
import { guides, missingLines, needsNodeClient } from '../../test/support/harness/guides.ts'
import { run } from '../../test/support/harness/process.ts'
import { installConfluentBinding } from '../support/confluent-binding.ts'
import { suitesFolder } from '../support/recordings.ts'

const confluentMissing = await installConfluentBinding(suitesFolder)

test.for(guides.filter(needsNodeClient))(
  'the first program of $name prints what the guide says',
  async (guide, { skip }) => {
    if (confluentMissing && guide.program.includes('@confluentinc')) skip(confluentMissing)
    expect(guide.printed).not.toEqual([])
    const args = ['--import', './built-package.mjs', '--input-type=module']
    const { code, stdout, stderr } = await run(process.execPath, args, {
      cwd: import.meta.dirname,
      input: guide.program,
    })
    expect(code, stderr).toBe(0)
    expect(missingLines(guide, stdout), stdout).toEqual([])
  },
)
