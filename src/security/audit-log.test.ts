import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { AuditLog } from './audit-log.ts'

function open() {
  const [clock, lines] = [new ManualClock(), [] as LogFields[]]
  const audit = new AuditLog({ ...silentLogger, info: fields => void lines.push(fields) }, clock)
  return { audit, clock, lines }
}

test('a flood is summed up, and hides neither other actions nor other clients', async () => {
  const { audit, clock, lines } = open()
  const ann = { user: 'ann', host: '10.0.0.7' }
  for (let i = 1; i <= 1_000; i++) audit.record(ann, { action: 'DeleteObject', target: `${i}` })
  audit.record(ann, { action: 'DeleteBucket', target: 'x'.repeat(10_000) })
  audit.record({ ...ann, user: 'bob' }, { action: 'DeleteObject', target: 'b' })
  await clock.advance(60_000)
  expect(lines.slice(100)).toMatchObject([
    { action: 'DeleteBucket', target: `${'x'.repeat(500)}…` },
    { user: 'bob' },
    { user: 'ann', target: '1000', skipped: 899 },
  ])
  expect(clock.timers).toBe(0)
})

test('many addresses do not multiply the lines, and a stop logs what was counted', () => {
  const { audit, lines } = open()
  for (let i = 0; i < 1_000; i++)
    audit.record({ user: 'ann', host: `::${i}` }, { action: 'REMOVE', target: 'a' })
  audit.close()
  expect([lines.length, lines.at(-1)!.skipped]).toEqual([133, 867])
})
