import { expect, test } from 'vitest'
import { configurationPage, publicSettings, withUnit } from '../../scripts/configuration-reference/page.ts'
import { ESSENTIALS, findSectionEntry, SECTIONS } from '../../scripts/configuration-reference/sections.ts'
import { toPlainNumber } from '../../src/protocol/setting-units.ts'

const names = publicSettings().map(({ name }) => name)

test('every setting belongs to a section (otherwise add it to SECTIONS)', () => {
  expect(names.filter(name => findSectionEntry(name) === undefined)).toEqual([])
})

test('every entry of a section stands for a setting, and occurs once', () => {
  const entries = SECTIONS.flatMap(({ settings }) => settings)
  expect(entries.toSorted()).toEqual([...new Set(names.map(findSectionEntry))].toSorted())
})

test('the twenty settings that matter most are twenty, and have an effect', () => {
  const essentials = Object.values(ESSENTIALS).flatMap(Object.keys)
  expect(names.filter(name => essentials.includes(name))).toHaveLength(20)
  expect(essentials).toHaveLength(20)
})

test('a default that is shown with a unit can be pasted into a configuration', () => {
  expect(withUnit('log.retention.hours', '168')).toBe('7d')
  expect(withUnit('log.segment.bytes', '1073741824')).toBe('1GiB')
  for (const { name, setting } of publicSettings()) {
    const text = setting.default ?? ''
    expect(toPlainNumber(name, withUnit(name, text)), name).toBe(text)
  }
})

test('no table has an empty header or cell', () => {
  expect(configurationPage().match(/^.*\| +\|.*$/gm)).toBeNull()
})
