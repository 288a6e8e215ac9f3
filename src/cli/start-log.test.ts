/** Tests the line that announces a broker. */
import { expect, test } from 'vitest'
import { loadConfig } from '../broker/settings/load.ts'
import { allSettings } from '../services/catalogue.ts'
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
  expect(textOf('127.0.0.1', { 'loggerhead.console.mode': 'off' })).not.toContain('console')
})
