/** Breaks each rule in turn. The checker must find the violation, and nothing else. */
import { describe, expect, test, vi } from 'vitest'
import { RecordChecker } from './checker.ts'
import { type Cleanup, LogAudit } from './partition-checker.ts'
import { PipelinedProducer } from './pipelined-producer.ts'
import { type Entry, paddedValue, textOf } from './values.ts'

const place = { topic: 't', partition: 0 }

/** Returns a log with a word for each offset. A dash is an offset without a record. */
function log(words: string): Entry[] {
  return words.split(' ').flatMap((value, offset) => (value === '-' ? [] : { offset, value }))
}

/** Of the records of a, 0 and 1 are acknowledged, 2 went to another partition, and 3 and 4 have no answer. */
function setUp(cleanup?: Cleanup) {
  const checker = new RecordChecker()
  const partition = checker.addPartition(place, cleanup)
  partition.send(['a/0', 'a/1', 'a/3', 'a/4', 'b/0', 'refused/0'])
  partition.acknowledge(['a/0', 'a/1'], 0)
  partition.refuse(['refused/0'])
  checker.addPartition({ ...place, partition: 1 }).send(['a/2'])
  const broken = () =>
    Object.entries(checker.verdict).flatMap(([promise, { length }]) => (length > 0 ? promise : []))
  return { partition, group: checker.addGroup('g'), broken }
}

test('a violation is reported at once, with its place', () => {
  const texts: string[] = []
  const checker = new RecordChecker(text => texts.push(text))
  checker.addPartition(place).read('c', 0, log('x/0'))
  expect(texts).toEqual(['t-0: x/0 was read by c at 0, but was never sent here'])
  expect(checker.violations).toEqual(texts)
})

describe('a log', () => {
  test.each([
    ['may lack records without an answer', 'a/0 a/1', []],
    ['may have records without an answer', 'a/0 a/1 a/3 b/0 a/4', []],
    ['may have unused offsets', 'a/0 a/1 - a/3', []],
    ['must not be empty', '-', ['lost']],
    ['must not lose its tail', 'a/0', ['lost']],
    ['must not have a hole', '- a/1', ['lost', 'order']],
    ['must not move a record', 'a/0 - a/1', ['lost']],
    ['must not replace a record', 'a/0 b/0 a/1', ['lost', 'changed']],
    ['must not repeat a record', 'a/0 a/1 a/1', ['order']],
    ['must not swap records', 'a/0 a/1 a/4 a/3', ['order']],
    ['must not have a record without its predecessor', 'a/0 a/1 a/4', ['order']],
    ['must not invent a record', 'a/0 a/1 x/0', ['phantom']],
    ['must not alter a value', 'a/0 a/1 a/03', ['phantom']],
    ['must not have a record of another partition', 'a/0 a/1 a/2', ['phantom']],
    ['must not have a refused record', 'a/0 a/1 refused/0', ['phantom']],
  ])('%s', (_rule, words, promises) => {
    const { partition, broken } = setUp()
    partition.checkLog(log(words))
    expect(broken()).toEqual(promises)
  })

  test('must have growing offsets', () => {
    const { partition, broken } = setUp()
    partition.checkLog([...log('a/0 a/1 - a/3'), ...log('- - b/0')])
    expect(broken()).toEqual(['order'])
  })

  test('must keep the padding of a value', () => {
    expect(textOf({ value: paddedValue('a/0', 8) })).toBe('a/0')
    expect(textOf({ value: paddedValue('a/0', 8).fill('x', 5, 6) })).toBe('a/0 .x..')
  })

  test('must have a record that was acknowledged as a duplicate', () => {
    const { partition, broken } = setUp()
    partition.acknowledge(['b/0'], undefined)
    partition.checkLog(log('a/0 a/1'))
    expect(broken()).toEqual(['lost'])
  })

  test('must keep a record that a consumer has read', () => {
    const { partition, broken } = setUp()
    partition.read('c', 0, log('a/0 a/1 b/0'))
    partition.checkLog(log('a/0 a/1'))
    expect(broken()).toEqual(['vanished'])
  })

  test('that is read in parts must have what was acknowledged before each part', () => {
    const { partition, broken } = setUp()
    const audit = new LogAudit(partition)
    const finish = audit.begin()
    partition.acknowledge(['a/3'], 2)
    audit.take(log('a/0'))
    audit.take(log('- a/1'))
    finish()
    expect(broken()).toEqual([])
    audit.begin()()
    expect(broken()).toEqual(['lost'])
  })

  test('must not end before what was seen when the client asked', () => {
    const { partition, broken } = setUp()
    const checkEnd = partition.askForEnd()
    partition.acknowledge(['a/3'], 2)
    checkEnd(2)
    expect(broken()).toEqual([])
    checkEnd(1)
    expect(broken()).toEqual(['bounds'])
  })

  test.each([
    ['delete', []],
    ['compact', ['bounds']],
    ['none', ['order', 'bounds']],
  ] as const)('may lose its start only through deletion (cleanup: %s)', (cleanup, promises) => {
    const { partition, broken } = setUp(cleanup)
    partition.checkLog(log('- a/1'), 1)
    expect(broken()).toEqual(promises)
  })

  test('must begin where a client has trimmed it, at once and later', () => {
    const { partition, broken } = setUp('delete')
    partition.trim(1, 1)
    partition.checkLog(log('a/0 a/1'))
    expect(broken()).toEqual(['revived'])
    partition.trim(2, 1)
    expect(broken()).toEqual(['bounds', 'revived'])
  })

  // a/5 replaces a/0, and a/6 deletes the key of a/1.
  test.each([
    ['may lack replaced records and deleted keys', '- - a/5', []],
    ['must keep the last record of a key', 'a/0', ['lost']],
    ['must not lose a tombstone before the records of its key', '- a/1 a/5', ['revived']],
  ])('that is compacted %s', (_rule, words, promises) => {
    const { partition, broken } = setUp('compact')
    partition.send(['a/5', 'a/6'])
    partition.acknowledge(['a/5', 'a/6'], 2)
    partition.checkLog(log(words))
    expect(broken()).toEqual(promises)
  })

  test.each(['a/0', 'a/0 b/0', 'a/0 - a/1', 'a/0 a/1 b/0'])('must be equal on each replica (%s)', words => {
    const { partition, broken } = setUp()
    partition.checkReplica('node 1', log('a/0 a/1'), log('a/0 a/1'))
    expect(broken()).toEqual([])
    partition.checkReplica('node 2', log(words), log('a/0 a/1'))
    expect(broken()).toEqual(['replicas'])
  })
})

test.each([
  ['must begin at its offset', 'none', 0, '- a/1', ['skipped']],
  ['must not skip a record', 'none', 0, 'a/0 - a/3', ['skipped']],
  ['may skip compacted records', 'compact', 0, 'a/0 - a/3', []],
  ['must not go back', 'compact', 2, '- a/1', ['skipped']],
  ['must get the acknowledged record', 'none', 0, 'b/0', ['changed']],
] as const)('a consumer %s', (_rule, cleanup, from, words, promises) => {
  const { partition, broken } = setUp(cleanup)
  partition.read('c', from, log(words))
  expect(broken()).toEqual(promises)
})

test.each([
  ['must get an offset', 0, {}, ['errors']],
  ['needs no offset for a duplicate', 46, {}, []],
  ['must not be forgotten', 59, {}, ['errors']],
  ['that may give up may be forgotten', 59, { deliveryMs: 1 }, []],
  ['must not be blamed for a valid batch', 87, { deliveryMs: 1 }, ['errors']],
  ['may find a batch that has timed out', 7, { deliveryMs: 1 }, []],
  ['must not find a batch that was refused', 19, { deliveryMs: 1 }, ['phantom']],
])('a producer %s', async (_rule, errorCode, options, promises) => {
  const { partition, broken } = setUp()
  const connect = async () => ({
    initProducerId: async () => ({ errorCode: 0, producerId: 1, producerEpoch: 0 }),
    produce: async () => ({ errorCode, baseOffset: -1 }),
    close() {},
  })
  const load = { recordsPerBatch: 1, valueBytes: 10, pauseMs: 1, retryMs: 1 }
  const producer = new PipelinedProducer('p', partition, { ...load, ...options, connect })
  producer.start()
  await vi.waitUntil(() => producer.counts.sent > 0, { interval: 1 })
  await producer.stop()
  partition.read('c', 2, log('- - p.0/0'))
  expect(broken()).toEqual(promises)
})

describe('in a group,', () => {
  const member = (memberId: string, generationId: number) => ({ memberId, generationId })
  const at = (offset: number) => [{ ...place, offset }]

  test('a partition has one owner in a generation', () => {
    const { group, broken } = setUp()
    group.assign(member('a', 1), [place])
    group.assign(member('b', 1), [{ ...place, partition: 1 }])
    group.assign(member('b', 2), [place])
    group.assign(member('a', 1), [place]) // the member has asked again
    expect(broken()).toEqual([])
    group.assign(member('a', 2), [place])
    expect(broken()).toEqual(['owners'])
  })

  test('a member does not keep a partition for which another one has committed', () => {
    const { group, broken } = setUp()
    group.own('b', place, { since: 3, sent: 4, accepted: 5 })
    group.own('a', place, { since: 1, sent: 2, accepted: 6 }) // only the answer is late
    expect(broken()).toEqual([])
    group.own('a', place, { since: 1, sent: 7, accepted: 8 })
    expect(broken()).toEqual(['owners'])
  })

  test('a commit is refused if a later generation had begun before it was sent', () => {
    const { group, broken } = setUp()
    const acceptEarly = group.commit(at(1), member('a', 1))
    group.assign(member('b', 2), [place])
    acceptEarly()
    expect(broken()).toEqual([])
    group.commit(at(2), member('a', 1))()
    expect(broken()).toEqual(['owners'])
  })

  test.each([
    ['may be that of a commit without an answer', [at(6), at(7)], []],
    ['is not below an accepted commit', [at(5)], ['commits']],
    ['is not below one that was fetched before', [at(7), at(6)], ['commits']],
    ['does not vanish', [[]], ['commits']],
    ['was sent by somebody', [at(8)], ['commits']],
  ])('a fetched offset %s', (_rule, answers, promises) => {
    const { group, broken } = setUp()
    group.commit(at(5))()
    const checkEarly = group.ask()
    group.commit(at(6))()
    group.commit(at(7))
    checkEarly(at(5))
    for (const answer of answers) group.ask()(answer)
    expect(broken()).toEqual(promises)
  })

  test.each([
    [5, []],
    [6, ['commits']],
  ])('a commit of 5 may be shown as the end of a gap from %i only if it lies in it', (start, promises) => {
    const { group, broken } = setUp()
    group.commit(at(5))()
    group.ask()(at(100), [[{ start, end: 100 }]])
    expect(broken()).toEqual(promises)
  })
})
