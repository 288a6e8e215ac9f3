import { expect, test } from 'vitest'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { parseDocument, xmlResponse } from './xml.ts'

function parse(text: string | Buffer, onPause = () => {}) {
  return parseDocument(Buffer.from(text), 'A', { pause: onPause } as SchedulingGroup)
}

test.each([' a ', '007', 'a\r\n\tb', `<&>"']]>`, '😀é', ''])(
  'the text %j is read as it was written',
  async Key => {
    expect((await parse(xmlResponse('A', { Key }).body as string)).require('Key').text).toBe(Key)
  },
)

test('the writer repeats arrays, leaves out undefined, and can mix names', () => {
  const fields = { B: [1, true], C: undefined, 'D x="1"': new Date(0), '': [{ E: '\0' }, { F: {} }] }
  expect(xmlResponse('Error', fields).body).toMatch(
    '\n<Error><B>1</B><B>true</B><D x="1">1970-01-01T00:00:00.000Z</D><E>&#x0;</E><F></F></Error>',
  )
})

test.each<[string, string | Buffer]>([
  ['nothing', ''],
  ['another root', '<B/>'],
  ['two roots', '<A></A><A></A>'],
  ['a wrong end', `<A>${'<B/>'.repeat(3_000)}</B>`],
  ['a wrong end of an early child', `<A><B></C>${'<B/>'.repeat(3_000)}</A>`],
  ['a DOCTYPE', '<!DOCTYPE A [<!ENTITY e "x">]><A/>'],
  ['an unknown entity', '<A>&e;</A>'],
  ['invalid UTF-8', Buffer.from('<A>\xff</A>', 'latin1')],
  ['deep elements', `${'<A>'.repeat(20)}${'</A>'.repeat(20)}`],
  ['deep elements that look empty', `${'<A x="/>">'.repeat(20)}${'</A>'.repeat(20)}`],
  ['a huge child', `<A><B>${'<C/>'.repeat(5_000)}</B></A>`],
  ['comments without an end', `<A>${'<!--'.repeat(100_000)}`],
])('a document with %s is malformed', async (_, text) => {
  await expect(parse(text)).rejects.toMatchObject({ code: 'MalformedXML' })
})

test('a long document is read whole and in order, with pauses', async () => {
  const keys = Array.from({ length: 1_000 }, (_, index) => `${index}</B>`)
  const children = keys.map(key => `<s:B><!-- </A> --><Key><![CDATA[${key}]]></Key></s:B>\n`)
  let pauses = 0
  const root = await parse(
    `\ufeff<?xml version="1.0"?><A xmlns:s="s">${children.join('')}</A>\n`,
    () => pauses++,
  )
  expect(root.all('B').map(child => child.require('Key').text)).toEqual(keys)
  expect(pauses).toBeGreaterThan(5)
})
