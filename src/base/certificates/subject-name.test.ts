import { expect, test } from 'vitest'
import { DerError } from './der-reader.ts'
import { subjectNameOf } from './subject-name.ts'

/** Returns a certificate of version 1 with nothing but a subject. Its parts are hexadecimal. */
function certificateOf(...sets: readonly (readonly string[])[]): Buffer {
  const value = (tag: string, hex: string) => tag + (hex.length / 2).toString(16).padStart(2, '0') + hex
  const subject = sets.map(parts => value('31', parts.map(part => value('30', part)).join(''))).join('')
  const fields = ['020101', '3000', '3000', '3000', value('30', subject)].join('')
  return Buffer.from(value('30', value('30', fields)), 'hex')
}

const CN = '0603550403'
const ST = '0603550408'
const SERIAL_NUMBER = '0603550405'
const utf8 = (text: string) =>
  `0c${Buffer.from(text).length.toString(16).padStart(2, '0')}${Buffer.from(text).toString('hex')}`

// Java 17 writes these names in the same way.
test.each<[string, Buffer, string]>([
  ['the last part first', certificateOf([ST + utf8('Bavaria')], [CN + utf8('a')]), 'CN=a,ST=Bavaria'],
  ['parts that belong together', certificateOf([CN + utf8('a'), ST + utf8('b')]), 'CN=a+ST=b'],
  [
    'signs that have a meaning',
    certificateOf([CN + utf8('a=b, "c"+#;<d>\\')]),
    'CN=a\\=b\\, \\"c\\"\\+\\#\\;\\<d\\>\\\\',
  ],
  ['spaces at both ends', certificateOf([CN + utf8(' Jörg  ')]), 'CN=\\ Jörg\\ \\ '],
  ['a part without a short name', certificateOf([`${SERIAL_NUMBER}13023737`]), '2.5.4.5=#13023737'],
  ['text with two bytes for each letter', certificateOf([`${CN}1e0400610062`]), 'CN=ab'],
  ['a length that is longer than necessary', certificateOf([`${SERIAL_NUMBER}13810137`]), '2.5.4.5=#130137'],
  ['an indefinite length', certificateOf([`${SERIAL_NUMBER}30800201010000`]), '2.5.4.5=#3003020101'],
  ['text in pieces', certificateOf([`${CN}2c060c01610c0162`]), 'CN=#2c060c01610c0162'],
  ['a type that is not read as text', certificateOf([`${CN}1c0400000061`]), 'CN=#1c0400000061'],
  ['a general string', certificateOf([`${CN}1b0161`]), 'CN=a'],
])('writes %s', (_, certificate, name) => {
  expect(subjectNameOf(certificate)).toBe(name)
})

test('refuses bytes that are no certificate', () => {
  expect(() => subjectNameOf(Buffer.from('308201', 'hex'))).toThrow(DerError)
  expect(() => subjectNameOf(Buffer.from('300530', 'hex'))).toThrow(DerError)
})
