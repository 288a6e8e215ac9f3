/** Writes certificates and key stores in BER, which OpenSSL and Java accept although it is not DER. */
import { sign, X509Certificate } from 'node:crypto'
import { selfSigned } from '../../src/base/certificates/authority.ts'
import { partsOf, readDer } from '../../src/base/certificates/der-reader.ts'
import { bitString, objectId, sequence, text } from '../../src/base/certificates/der-writer.ts'
import { SeededRandom } from '../../src/base/random.ts'

export function indefinite(tag: number, ...parts: readonly Buffer[]): Buffer {
  return Buffer.concat([Buffer.from([tag, 0x80]), ...parts, Buffer.alloc(2)])
}

/** Returns a self-signed certificate whose subject has an indefinite length, and its key. */
export function berCertificate(commonName: string): { key: string; cert: string } {
  const { key, certificate } = selfSigned(['localhost'], Date.now(), new SeededRandom(1))
  const [body, algorithm] = partsOf(readDer(new X509Certificate(certificate).raw))
  const name = sequence(indefinite(0x31, sequence(objectId('2.5.4.3'), text(commonName))))
  const fields = partsOf(body!).map(({ encoded }) => encoded)
  const signed = sequence(...fields.slice(0, 7).with(3, name).with(5, name))
  const raw = sequence(signed, algorithm!.encoded, bitString(sign('sha256', signed, key)))
  return { key, cert: new X509Certificate(raw).toString() }
}
