import { getCiphers } from 'node:tls'
import { expect, test } from 'vitest'
import { opensslCiphers } from './tls-ciphers.ts'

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
