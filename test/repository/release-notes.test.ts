import { expect, test } from 'vitest'
import { notesOf } from '../../scripts/release/notes.ts'

const changelog = (heading: string) => `# Changelog

## ${heading}

### Fixed

- See [the guide](docs/guides/cli.md#topics) and [Kafka](https://kafka.apache.org).

## 0.1.0 (2026-01-01)

The first version.
`

test('the notes are the newest section of the changelog, with links to the files of the tag', () => {
  expect(notesOf(changelog('0.2.0 (2026-02-03)'), '0.2.0')).toBe(
    '### Fixed\n\n- See [the guide](../../blob/v0.2.0/docs/guides/cli.md#topics) and [Kafka](https://kafka.apache.org).\n',
  )
})

test.each(['Unreleased', '0.2.0', '0.2.0-rc.1 (2026-02-03)'])('"%s" is no heading for 0.2.0', heading => {
  expect(() => notesOf(changelog(heading), '0.2.0')).toThrow('it must be "## 0.2.0 (YYYY-MM-DD)"')
})
