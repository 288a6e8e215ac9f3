import { expect, test } from 'vitest'
import { findSecuredListener } from './secured-listener.ts'

const MAP = 'listener.security.protocol.map'

test.each([
  [{ listeners: 'PLAINTEXT://:1, SASL_SSL://:2' }, 'listeners (createBroker) specifies SASL_SSL'],
  [{ listeners: 'outer://:1', [MAP]: 'OUTER:SSL' }, 'listeners (createBroker) specifies SSL'],
  [{ [MAP]: 'PLAINTEXT:SASL_PLAINTEXT' }, `${MAP} (createBroker) specifies SASL_PLAINTEXT`],
  [{ listeners: 'PLAINTEXT://:1', [MAP]: 'PLAINTEXT:PLAINTEXT,SSL:SSL' }, undefined],
  [{}, undefined],
])('finds out whether %j asks for a login or for TLS', (overrides, text) => {
  expect(findSecuredListener({ overrides })?.text).toBe(text)
})
