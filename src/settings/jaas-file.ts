/**
 * Reads the users of the mechanism PLAIN from a JAAS file, whose syntax Java's class
 * `javax.security.auth.login.Configuration` describes:
 *
 *     KafkaServer {
 *       org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
 *     };
 *
 * A file that cannot be understood is refused as a whole, because a guess could let in the wrong user.
 */

/** Reports a mistake in a JAAS file. The message never quotes the file, which is full of passwords. */
export class JaasError extends Error {
  override name = 'JaasError'
}

/** The password of each user, or undefined if the section has no login module for PLAIN. */
export type PlainUsers = ReadonlyMap<string, string> | undefined

interface Token {
  readonly kind: 'text' | '{' | '}' | ';' | '='
  readonly text: string
  readonly position: number
}

const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const USER_PREFIX = 'user_'
/** A comment, a text in either kind of quotes, a word, or a single other character. */
const TOKEN = /\/\/.*|\/\*[\s\S]*?\*\/|"((?:[^"\\\n]|\\.)*)"|'((?:[^'\\\n]|\\.)*)'|([^\s"'{};=/]+)|(\S)/g

/**
 * Returns the users of each section. As in Java, `${name}` in a password is one of the system `properties`.
 * Throws a `JaasError` if the file has another form, or if such a property is missing.
 */
export function parseJaasFile(
  file: string,
  properties: ReadonlyMap<string, string>,
): Map<string, PlainUsers> {
  const fail = (position: number, problem: string): never => {
    throw new JaasError(`line ${file.slice(0, position).split('\n').length}: ${problem}`)
  }
  const tokens = tokensOf(file).reverse()
  const isNext = (kind: Token['kind']) => tokens.at(-1)?.kind === kind
  const take = (kind: Token['kind']): Token => {
    const token = tokens.pop()
    if (token?.kind === kind) return token
    return fail(
      token?.position ?? file.trimEnd().length,
      `expected ${kind === 'text' ? 'a name or a value' : kind}`,
    )
  }
  const expand = ({ text, position }: Token) =>
    text.replaceAll(
      /\$\{([^}]+)\}/g,
      (_, name) =>
        properties.get(name) ?? fail(position, 'a password names a property that no -D option sets'),
    )

  const sections = new Map<string, PlainUsers>()
  while (tokens.length > 0) {
    const section = take('text').text
    let users: Map<string, string> | undefined
    take('{')
    while (!isNext('}')) {
      const isPlain = take('text').text === PLAIN_MODULE
      if (isPlain) users ??= new Map()
      take('text') // a flag such as `required`
      while (isNext('text')) {
        const { text: option } = take('text')
        take('=')
        const value = take('text')
        if (isPlain && option.startsWith(USER_PREFIX))
          users!.set(option.slice(USER_PREFIX.length), expand(value))
      }
      take(';')
    }
    take('}')
    take(';')
    sections.set(section, users)
  }
  return sections
}

function tokensOf(file: string): Token[] {
  return [...file.matchAll(TOKEN)].flatMap(({ 1: double, 2: single, 3: word, 4: sign, index: position }) => {
    const text = (double ?? single)?.replaceAll(/\\(.)/g, '$1') ?? word
    if (text !== undefined) return { kind: 'text', text, position }
    return sign === undefined ? [] : { kind: sign as Token['kind'], text: sign, position }
  })
}
