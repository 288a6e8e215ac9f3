import { describe } from 'vitest'
import { CoordinatorScript } from '../../../../test/support/harness/coordinator-script.ts'
import { describeTranscripts } from '../../../../test/support/harness/transcript.ts'

describe('a share group', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), () => {
    const script = new CoordinatorScript()
    return command => script.run(command)
  })
})
