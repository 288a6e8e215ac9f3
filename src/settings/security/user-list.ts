/** Defines the setting `loggerhead.users`, and reads the names and passwords in it. */
import { isObject } from '../../base/arguments.ts'
import { USER_NAME_LENGTH_MAX, USERS_MAX } from '../../security/credentials.ts'
import { password, type Setting } from '../setting.ts'

export type ConfiguredUser = readonly [name: string, password: string]

/** Returns the names and passwords in the text of the setting, or undefined if it is malformed. */
export function parseUsers(text: string): ConfiguredUser[] | undefined {
  const pairs = isJson(text) ? entriesOfJson(text) : entriesOfList(text)
  const isText = (part: unknown) => typeof part === 'string' && part !== ''
  const isValid = pairs.length > 0 && pairs.every(([name, secret]) => isText(name) && isText(secret))
  return isValid ? (pairs as [string, string][]) : undefined
}

/**
 * Returns a message if the setting is well-formed, but its users cannot be created. The message numbers the
 * users instead of naming them, because a comma in a password makes the rest of it look like a name.
 */
export function userListProblems(given: { text: string; origin: string } | undefined): string[] {
  if (!given) return []
  const problem = (text: string) => [`loggerhead.users (${given.origin}): ${text}`]
  const names = namesIn(given.text)
  if (names.length > USERS_MAX)
    return problem(`lists ${names.length} users, but a cluster can have at most ${USERS_MAX}; remove some`)
  const numbers = new Map<string, number>()
  for (const [index, name] of names.entries()) {
    const number = index + 1
    if (name.length > USER_NAME_LENGTH_MAX)
      return problem(
        `the name of user ${number} is too long; shorten it to ${USER_NAME_LENGTH_MAX} characters`,
      )
    if (numbers.has(name))
      return problem(`users ${numbers.get(name)} and ${number} have the same name; list each user once`)
    numbers.set(name, number)
  }
  return []
}

/** Returns the names as they are listed. `JSON.parse` would hide a repeated one. */
function namesIn(text: string): string[] {
  if (!isJson(text)) return entriesOfList(text).map(([name]) => name!)
  const strings = [...text.matchAll(/("(?:[^"\\]|\\.)*")\s*(:?)/g)]
  return strings.flatMap(([, quoted, colon]) => (colon ? [JSON.parse(quoted!) as string] : []))
}

function isJson(text: string): boolean {
  return text.trimStart().startsWith('{')
}

function entriesOfList(text: string): string[][] {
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
    doc:
      'Users to create when the cluster first starts. Use the JSON form for passwords that contain ' +
      'commas. At least one listener must require authentication.',
  }),
  allowed: 'a comma-separated list of NAME:PASSWORD, or a JSON object that maps names to passwords',
  parse: text => (parseUsers(text) ? { value: text, text } : undefined),
}
