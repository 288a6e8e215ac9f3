import { expect, test } from 'vitest'
import { ConfigError, loadConfig } from './load.ts'

const load = (mechanisms: string, host: string) =>
  loadConfig({
    overrides: {
      listeners: `LOGIN://${host}:9092`,
      'listener.security.protocol.map': 'LOGIN:SASL_PLAINTEXT',
      'listener.name.login.sasl.enabled.mechanisms': mechanisms,
    },
  })

test.each(['GSSAPI,PLAIN', ''])('refuses a listener with the mechanisms "%s"', mechanisms => {
  expect(() => load(mechanisms, 'localhost')).toThrow(ConfigError)
  expect(() => load(mechanisms, 'localhost')).toThrow(/for the listener LOGIN: must be a list of .*PLAIN/)
})

test('warns if passwords can be read in the network, with the settings and a remedy', () => {
  const warningFor = (mechanisms: string, host: string) =>
    load(mechanisms, host).notices.find(({ text }) => text.includes('read the passwords'))?.text
  expect(warningFor('PLAIN', '0.0.0.0')).toMatch(
    /^listeners=LOGIN:\/\/0\.0\.0\.0:9092 with sasl\.enabled\.mechanisms=PLAIN: .* use the protocol SASL_SSL/,
  )
  expect([warningFor('SCRAM-SHA-256', ''), warningFor('PLAIN', 'localhost')]).toEqual([undefined, undefined])
})
