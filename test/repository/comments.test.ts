/** Checks the rules for comments. It reports each violation as `path:line: what`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { listFiles, root, SourceFile } from '../support/harness/source-files.ts'

const sources = listFiles()
  .filter(path => /^(src|test|benchmarks|scripts|compat-tests|examples|site|ui)\/.*\.ts$/.test(path))
  .map(path => new SourceFile(path))
const product = sources.filter(file => file.path.startsWith('src/') && !file.isTest)

test('a source file begins with its paragraph', () => {
  const findings = product
    // A file with the schema of a message or with a command of the CLI needs no first paragraph. The schema
    // or the command's help text already says what the file is for.
    .filter(file => !/^src\/(protocol\/(messages|internal)|cli\/commands)\//.test(file.path))
    .filter(file => !file.text.startsWith('/**'))
    .map(file => `${file.path}:1: its first line does not begin the comment that says its duty`)
  expect(findings).toEqual([])
})

test('comments end at the column where the formatter wraps code', () => {
  const { lineWidth } = JSON.parse(readFileSync(join(root, 'biome.json'), 'utf8')).formatter
  const findings = sources.flatMap(file =>
    file.text.split('\n').flatMap((line, index) => {
      const isProse = /^\s*(?:\/?\*\*?|\/\/) (?! )/.test(line) && !/https?:/.test(line)
      return isProse && line.length > lineWidth
        ? [`${file.path}:${index + 1}: a comment of more than ${lineWidth} columns`]
        : []
    }),
  )
  expect(findings).toEqual([])
})
