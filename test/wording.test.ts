/** Checks the rules for comments, messages and pages. It reports each violation as `path:line: what`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { linesMatching, listFiles, root, SourceFile } from './support/source-files.ts'

const files = listFiles()
const sources = files
  .filter(path => /^(src|test|benchmarks|scripts|compat-tests|examples|ui)\/.*\.ts$/.test(path))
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

describe('plain English:', () => {
  /**
   * Wordings that make a reader stumble, with the words to use instead. The patterns do not match correct
   * idioms.
   */
  const habits: { instead: string; pattern: RegExp; onlyComments?: boolean }[] = [
    {
      instead: 'begin with a verb ("Returns…") or a noun',
      pattern: /(?:\/\*\* |\/\*\*\n\s*\* )(?:Of|What|Who|Whoever|The same|So|As) /g,
      onlyComments: true,
    },
    {
      instead: 'is, are, or a verb that says more',
      pattern: /\bstands?\b(?! (?:for|in for|alone)\b|-in\b)/g,
    },
    { instead: 'is, are', pattern: /\blies\b/g },
    { instead: 'the name of the quantity', pattern: /\bso (?:many|much|few|long)\b(?! as\b)/g },
    { instead: 'returns, has, produces', pattern: /\bgives\b(?! (?:up|way)\b)/g },
    { instead: 'again, rebuilt', pattern: /\banew\b/g },
    { instead: 'corrupted, damaged', pattern: /\brot(?:s|ten|ting)?\b/g },
    { instead: 'rolled back, undone', pattern: /\btak(?:e|es|en|ing) back\b/g },
    {
      instead: 'after',
      pattern:
        /(?<!\b(?:far|fall|falls|falling|fell|fallen|left|leave|leaves|lag|lags|is|are|was) )\bbehind\b(?! (?:a|an|the) (?:proxy|load balancer|firewall|NAT|leader))/g,
    },
    {
      instead: 'the actor: the client, the caller, a reader',
      pattern: /\b(?:[Ww]hoever|[Ww]ho would|for who|by who)\b/g,
    },
  ]
  const pages = files.filter(path => /\.md$/.test(path) && !path.includes('/testdata/'))

  const texts = sources
    .filter(({ path }) => path !== 'test/wording.test.ts')
    .map(file => {
      // The text of the file, in which spaces replace everything except comments and the contents of strings.
      const prose = [...file.text].map((char, at) => (char === '\n' || char !== file.bare[at] ? char : ' '))
      return { file, prose: prose.join('') }
    })

  test.each(habits)('"$instead"', ({ instead, pattern, onlyComments }) => {
    const findings = texts.flatMap(({ file, prose }) =>
      [...prose.matchAll(pattern)].map(
        match => `${file.path}:${file.lineAt(match.index)}: ${match[0].trim()}; better: ${instead}`,
      ),
    )
    if (!onlyComments)
      findings.push(...pages.flatMap(path => linesMatching(path, pattern, `; better: ${instead}`)))
    expect(findings).toEqual([])
  })
})
