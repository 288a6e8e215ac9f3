/** Tests the line that announces a broker. */
import { expect, test } from 'vitest'
import { allSettings } from '../services/catalogue.ts'
import { loadConfig } from '../settings/load.ts'
import { readyText } from './start-log.ts'

function textOf(host: string, overrides = {}): string {
  const places = {
    listeners: [{ host, port: 9092 }],
    http: [{ host, port: 9644 }],
    ports: {},
    data: ['data'],
  }
  return readyText(places, loadConfig({ overrides, table: allSettings() }), 'loggerhead')
}

test('the ready line has an address of the console that a browser can open', () => {
  expect(textOf('127.0.0.1')).toContain('; console: http://127.0.0.1:9644; next: ')
  expect(textOf('0.0.0.0')).toContain('; console: http://localhost:9644; next: ')
})

test('the ready line names no console if it is off', () => {
  expect(textOf('127.0.0.1', { 'loggerhead.console.enable': 'false' })).not.toContain('console')
})

test('a port for STARTTLS has its own scheme in the ready line, and its certificates cause no warning', () => {
  const overrides = {
    'loggerhead.volumes.listeners': 'nbd://a:1,nbds://a:2',
    'ssl.keystore.location': 'server.p12',
    'listener.name.volumes.ssl.truststore.location': 'authority.p12',
  }
  const config = loadConfig({ overrides, table: allSettings() })
  const ports = { volumes: [1, 2].map(port => ({ host: 'a', port })) }
  const text = readyText({ listeners: [], http: [], ports, data: [] }, config, 'loggerhead')
  expect([text, config.notices]).toEqual([expect.stringContaining('volumes on nbd://a:1 and nbds://a:2'), []])
})
