/**
 * Writes the subject of a certificate as Apache Kafka does, which is the form of RFC 2253 in Java's dialect:
 * `CN=alice,OU=Sales,O=Example`. Rules that were written for Kafka then also work here.
 *
 * Only the names of RFC 2253 are used. Any other part, such as an email address, has its number and its
 * bytes: `1.2.840.113549.1.9.1=#1611…`.
 */
import { type DerValue, encodeDer, objectIdOf, partsOf, readDer } from './der-reader.ts'

const VERSION_TAG = 0xa0

const keywords: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
}

/** How each type of text is encoded. */
const encodings: Readonly<Record<number, (bytes: Buffer) => string>> = {
  12: bytes => bytes.toString('utf8'),
  19: bytes => bytes.toString('latin1'),
  20: bytes => bytes.toString('latin1'),
  22: bytes => bytes.toString('latin1'),
  27: bytes => bytes.toString('latin1'),
  30: bytes => Buffer.from(bytes).swap16().toString('utf16le'),
}

/** Returns the subject of a certificate in DER or BER. */
export function subjectNameOf(certificate: Buffer): string {
  const fields = partsOf(partsOf(readDer(certificate))[0]!)
  // The version comes first, unless it is 1. The subject follows the serial number, the algorithm, the issuer
  // and the dates.
  const subject = fields[fields[0]!.tag === VERSION_TAG ? 5 : 4]!
  return partsOf(subject)
    .reverse()
    .map(set => partsOf(set).map(textOf).join('+'))
    .join(',')
}

function textOf(part: DerValue): string {
  const [type, value] = partsOf(part) as [DerValue, DerValue]
  const id = objectIdOf(type)
  const keyword = keywords[id]
  const text = encodings[value.tag]?.(value.content)
  if (keyword === undefined || text === undefined) return `${keyword ?? id}=#${toDer(value).toString('hex')}`
  return `${keyword}=${escaped(text)}`
}

function toDer({ tag, content, parts }: DerValue): Buffer {
  return encodeDer(tag, parts ? Buffer.concat(parts.map(toDer)) : content)
}

function escaped(text: string): string {
  return text
    .replaceAll(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^ +|(?<! ) +$/g, spaces => '\\ '.repeat(spaces.length))
}
