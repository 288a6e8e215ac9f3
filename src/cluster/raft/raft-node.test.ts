import { describe } from 'vitest'
import { RaftScript } from '../../../test/support/harness/raft-script.ts'
import { describeTranscripts } from '../../../test/support/harness/transcript.ts'

describe('a Raft group', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), () => {
    const script = new RaftScript()
    return command => script.run(command)
  })
})
