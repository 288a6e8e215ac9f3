/** Reads and writes files in the format of java.util.Properties, such as `server.properties`. */
import { lazyLibrary } from '../base/lazy-library.ts'

const parser = lazyLibrary<typeof import('properties-file/parser')>('properties-file/parser')

/** A setting in a properties file. */
export interface Property {
  name: string
  text: string
  /** The number of the setting's first line. The first line of the file is 1. */
  line: number
}

export class PropertiesError extends Error {
  override name = 'PropertiesError'
}

export function parseProperties(source: string): Property[] {
  const properties = tryParse(source)
  if (properties) return properties
  // The library's only error names no line, and quotes the broken escape, which may be part of a password.
  const line = source.split(/\r\n?|\n/).findIndex(text => !tryParse(text)) + 1
  throw new PropertiesError(`${line > 0 ? `line ${line}: ` : ''}\\u needs four hexadecimal digits`)
}

function tryParse(source: string): Property[] | undefined {
  const { Properties } = parser()
  try {
    const nodes = new Properties(source).getProperties()
    return nodes.map(({ key, value, startingLineNumber }) => ({
      name: key,
      text: value,
      line: startingLineNumber,
    }))
  } catch {
    return undefined
  }
}

/** Returns the line for a property. The library would also escape the colon in `localhost:9092`. */
export function formatProperty(name: string, text: string): string {
  const escaped = (part: string) => part.replace(/[\\\t\n\r\f]/g, char => JSON.stringify(char).slice(1, -1))
  return `${escaped(name).replace(/[=: #!]/g, '\\$&')}=${escaped(text).replace(/^ /, '\\ ')}`
}
