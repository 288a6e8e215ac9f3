import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import type { Clock } from '../base/clock.ts'
import { loadConfig } from '../settings/load.ts'
import { keepCertificates, localTlsSettings, logTrust } from './local-tls.ts'

const folder = { 'log.dirs': '/data' }

test('every listener for clients gets TLS, whatever its name is', () => {
  const plain = loadConfig({
    overrides: {
      ...folder,
      listeners: 'PLAINTEXT://:9092,INSIDE://:9093',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INSIDE:SASL_PLAINTEXT',
    },
  })
  const settings = localTlsSettings(plain)
  expect(settings).toEqual({
    'listener.security.protocol.map': 'PLAINTEXT:SSL,INSIDE:SASL_SSL',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': resolve('/data/tls/server.pem'),
  })
})

test('with another source of certificates, the option only turns TLS on', () => {
  const source = { 'loggerhead.certificates.source': 'cluster', 'loggerhead.certificates.passphrase': 'x' }
  const config = loadConfig({ overrides: { ...folder, ...source } })
  expect(localTlsSettings(config)).toEqual({ 'listener.security.protocol.map': 'PLAINTEXT:SSL' })
  const { logger, lines } = loggedLines()
  logTrust({ host: 'localhost', port: 9092 }, config, { logger, isPretty: true })
  expect(lines).toEqual([])
})

test('the brokers of a local cluster trust the same authority as the clients', () => {
  const plain = loadConfig({
    overrides: {
      ...folder,
      'node.id': 1,
      listeners: 'PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@localhost:9093,2@localhost:9094',
    },
  })
  expect(localTlsSettings(plain, true)).toMatchObject({
    'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL',
    'listener.name.controller.ssl.truststore.location': resolve('/data/tls/authority.pem'),
  })
  expect(localTlsSettings(plain)['listener.security.protocol.map']).toBe('PLAINTEXT:SSL,CONTROLLER:PLAINTEXT')
})

test('the log tells clients to log in if the listener demands it', () => {
  const config = loadConfig({ overrides: { ...folder, listeners: 'SASL_PLAINTEXT://:9092' } })
  const { logger, lines } = loggedLines()
  logTrust({ host: 'localhost', port: 9092 }, config, { logger, isPretty: true })
  expect(lines[1]).toContain('security.protocol=sasl_ssl')
  expect(lines.at(-1)).toContain('a user and a password')
})

test('a certificate of the user is not replaced', () => {
  const config = loadConfig({ overrides: { ...folder, 'ssl.keystore.location': '/own.pem' } })
  expect(() => localTlsSettings(config)).toThrow(
    '--tls generates a certificate, but ssl.keystore.location (createBroker) specifies another: remove one ' +
      'of the two',
  )
})

test('the certificate is renewed while the broker runs', async () => {
  const data = mkdtempSync(join(tmpdir(), 'loggerhead-tls-'))
  const timers: (() => void)[] = []
  let now = Date.now()
  const clock: Partial<Clock> = {
    wall: () => now,
    after: (_, run) => {
      timers.push(run)
      return { cancel() {} }
    },
  }
  const { logger, lines } = loggedLines()
  await keepCertificates(loadConfig({ overrides: { 'log.dirs': data } }), clock as Clock, logger)
  const read = () => readFileSync(join(data, 'tls/server.pem'), 'utf8')
  const first = read()
  now += 80 * 86_400_000
  timers.shift()!()
  await expect.poll(() => timers.length, { timeout: 10_000 }).toBe(1)
  expect(read()).not.toBe(first)
  rmSync(data, { recursive: true })
  expect(lines).toEqual([expect.stringMatching(/^info authority-fingerprint: .* sha256:\w{64}$/)])
})
