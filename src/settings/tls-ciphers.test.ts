import { getCiphers } from 'node:tls'
import { expect, test } from 'vitest'
import { opensslCiphers, translateRestrictions } from './tls-ciphers.ts'

test('names of Java become those of OpenSSL', () => {
  const names = {
    TLS_AES_256_GCM_SHA384: 'TLS_AES_256_GCM_SHA384',
    TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
    TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: 'ECDHE-RSA-AES128-SHA256',
    TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: 'ECDHE-RSA-AES256-SHA',
    TLS_RSA_WITH_AES_128_GCM_SHA256: 'AES128-GCM-SHA256',
    'ECDHE-RSA-AES256-GCM-SHA384': 'ECDHE-RSA-AES256-GCM-SHA384',
  }
  expect(opensslCiphers(Object.keys(names))).toEqual(Object.values(names))
  for (const name of Object.values(names)) expect(getCiphers()).toContain(name.toLowerCase())
  expect(opensslCiphers([])).toBeUndefined()
})

const [OLD, NEW] = ['TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384', 'TLS_AES_256_GCM_SHA384']
const withCiphers = (...ciphers: string[]) => ({ versions: [], newest: undefined, ciphers })

test('a version for which no cipher is listed is not offered', () => {
  expect(translateRestrictions(withCiphers(OLD))).toMatchObject({ versions: { newest: 'TLSv1.2' } })
  expect(translateRestrictions(withCiphers(NEW))).toMatchObject({ versions: { oldest: 'TLSv1.3' } })
})

test('ciphers are refused in a runtime that would ignore them', () => {
  expect(translateRestrictions(withCiphers(OLD), 'Deno')).toContain('cannot be enforced in Deno')
  expect(translateRestrictions(withCiphers(OLD, NEW), 'Bun')).toContain('cannot be enforced in Bun')
  expect(translateRestrictions(withCiphers(OLD), 'Bun')).toMatchObject({ ciphers: expect.any(String) })
  expect(translateRestrictions(withCiphers(), 'Deno')).toMatchObject({ ciphers: undefined })
})
