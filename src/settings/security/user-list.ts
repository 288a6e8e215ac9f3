/** Defines the setting `loggerhead.users`, and reads the names and passwords in it. */
import { isObject } from '../../base/arguments.ts'
import { password, type Setting } from '../setting.ts'

export type ConfiguredUser = readonly [name: string, password: string]

/** Returns the names and passwords in the text of the setting, or undefined if it is malformed. */
export function parseUsers(text: string): ConfiguredUser[] | undefined {
  const pairs = text.trimStart().startsWith('{') ? entriesOfJson(text) : entriesOfList(text)
  const isText = (part: unknown) => typeof part === 'string' && part !== ''
  const isValid = pairs.length > 0 && pairs.every(([name, secret]) => isText(name) && isText(secret))
  return isValid ? (pairs as [string, string][]) : undefined
}

function entriesOfList(text: string): unknown[][] {
  return text.split(',').map(pair => pair.split(/:(.*)/s, 2).map(part => part.trim()))
}

function entriesOfJson(text: string): unknown[][] {
  try {
    const users: unknown = JSON.parse(text)
    return isObject(users) ? Object.entries(users) : []
  } catch {
    return [] // the message of the error would quote passwords
  }
}

export const usersSetting: Setting<string | null> = {
  ...password({
    doc: 'Users to create when the cluster starts for the first time. Only in JSON can a password have commas. A listener must ask for logins.',
  }),
  allowed: 'a list of NAME:PASSWORD, separated by commas, or a JSON object with the password of each name',
  parse: text => (parseUsers(text) ? { value: text, text } : undefined),
}
