import { expect, test } from 'vitest'
import { findRisk, isSameValue } from './setting-changes.ts'

test.each([
  ['min.cleanable.dirty.ratio', '0.50', '.5', true],
  ['retention.ms', '+0100', '100', true],
  ['cleanup.policy', 'delete,compact', 'compact, delete', true],
  ['preallocate', 'TRUE', 'true', true],
  ['flush.ms', '9223372036854775807', '9223372036854775806', false],
  ['cleanup.policy', 'compact', 'compact,delete', false],
  ['vendor.ratio', '1.50', '1.5', true],
  ['vendor.name', 'A', 'a', false],
])('compares %s by its type: %s and %s', (name, a, b, isSame) => {
  expect(isSameValue('topic', name, a, b)).toBe(isSame)
})

test('compares a setting that is text as text', () => {
  expect(isSameValue('group', 'errors.deadletterqueue.topic.name', '007', '7')).toBe(false)
})

test.each([
  ['retention.ms', '1000', '999', true],
  ['retention.ms', '999', '1000', false],
  ['retention.ms', '-1', '1000', true],
  ['retention.ms', '1000', '-1', false],
  ['retention.bytes', '-1', '0', true],
  ['local.retention.ms', '-2', '499', true],
  ['local.retention.ms', '-2', '500', false],
  ['local.retention.ms', '100', '-2', false],
  ['loggerhead.finished.retention.ms', '-1', '1000', true],
  ['loggerhead.finished.retention.ms', '1000', '-2', true],
  ['loggerhead.finished.retention.ms', '-2', '-1', false],
  ['delete.retention.ms', '2', '1', true],
  ['min.compaction.lag.ms', '1', '0', true],
  ['cleanup.policy', 'compact', 'compact,delete', true],
  ['cleanup.policy', 'compact,delete', 'delete,compact', false],
  ['remote.storage.enable', 'true', 'FALSE', true],
  ['remote.storage.enable', 'false', 'false', false],
  ['unclean.leader.election.enable', 'false', 'true', true],
  ['segment.ms', '2', '1', false],
])('knows whether changing %s from %s to %s can lose records', (name, from, to, isRisky) => {
  const reader = (value: string) => (one: string) => (one === name ? value : '500')
  expect(findRisk(name, reader(from), reader(to)) !== undefined).toBe(isRisky)
})
