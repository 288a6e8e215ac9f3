import { describe, expect, test } from 'vitest'
import { CoordinatorScript } from '../../../../test/support/harness/coordinator-script.ts'
import { describeTranscripts } from '../../../../test/support/harness/transcript.ts'

describe('a consumer group', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), () => {
    const script = new CoordinatorScript()
    return command => script.run(command)
  })
})

test('a new member gets no topic that it may not see while its expression is matched again', async () => {
  const script = new CoordinatorScript()
  for (let i = 0; i < 300; i++) script.topics.set(`other${i}`, 1)
  await script.run('topic us 2', 'topic ut 2', 'consumer a regex=u.*')
  script.clock.msPerReading = 1
  const during = await script.run(
    'consumer b regex=u.* hidden=us',
    ...Array(4).fill(['advance 100', 'beat a b']).flat(),
  )
  expect(during.join('\n')).not.toMatch(/^b: .*us/m)
  script.clock.msPerReading = 0
  await script.run('advance 5000', 'beat a b', 'beat a b', 'beat a b')
  expect(script.members.get('b')!.told).toEqual([expect.stringMatching(/^ut/)])
})

test('a static member does not inherit a topic that it may not see', async () => {
  const script = new CoordinatorScript()
  for (let i = 0; i < 300; i++) script.topics.set(`other${i}`, 1)
  await script.run('topic us 2', 'topic ut 2', 'consumer a regex=u.* instance=i', 'leave a static')
  script.clock.msPerReading = 1
  const during = await script.run('consumer b regex=u.* instance=i hidden=us', 'beat b')
  expect(during.join('\n')).not.toMatch(/^b: .*us/m)
  script.clock.msPerReading = 0
  await script.run('advance 5000', 'beat b', 'beat b')
  expect(script.members.get('b')!.told).toEqual(['ut0', 'ut1'])
  expect((await script.run('describe')).join()).toContain('Stable')
})
