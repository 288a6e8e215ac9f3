/**
 * Reads the syntax of JAAS, which Java's class `javax.security.auth.login.Configuration` describes. A file
 * has sections with login modules, and the setting `sasl.jaas.config` has what is inside one section:
 *
 *     KafkaServer {
 *       org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
 *     };
 *
 * Comments, quotes and escapes are those of `java.io.StreamTokenizer`. A text that cannot be understood is
 * refused as a whole, because a guess could let in the wrong user.
 */

/** Reports a mistake in the syntax. The message never quotes the text, which is full of passwords. */
export class JaasError extends Error {
  override name = 'JaasError'
}

export interface LoginModule {
  /** The name of the Java class. */
  readonly name: string
  readonly options: ReadonlyMap<string, string>
}

/** The password of each user, or undefined if there is no login module for PLAIN. */
export type PlainUsers = ReadonlyMap<string, string> | undefined

interface Token {
  readonly kind: 'text' | '{' | '}' | ';' | '='
  readonly text: string
  readonly position: number
}

const PLAIN_MODULE = /^(?:org\.apache\.kafka\.common\.security\.plain\.)?PlainLoginModule$/
const FLAG = /^(?:required|requisite|sufficient|optional)$/i
const USER_PREFIX = 'user_'
/** A comment, a text in either kind of quotes, a word, or a single other character. */
const TOKEN =
  /\/\/[^\r\n]*|\/\*.*?\*\/|"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|([^\s"'{};=/]+)|(\S)/gs
const ESCAPE = /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/gs
const CONTROLS: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

/** Returns the login modules in a value of `sasl.jaas.config`. Throws `JaasError` for a mistake. */
export function parseJaasConfig(text: string): LoginModule[] {
  // The last semicolon may be missing, but not inside a comment: `user_a=pass//word;` must not mean `pass`.
  const reader = new JaasReader(`${text};`)
  const modules: LoginModule[] = []
  while (!reader.isAtEnd)
    if (reader.isNext(';')) reader.take(';')
    else modules.push(reader.takeModule())
  return modules
}

/** Returns the password of each user for PLAIN in a value of `sasl.jaas.config`. */
export function jaasUsers(text: string): ReadonlyMap<string, string> {
  return plainUsersOf(parseJaasConfig(text)) ?? new Map()
}

/** Returns why a value of `sasl.jaas.config` cannot be read, or undefined if it can. */
export function validateJaasConfig(text: string): string | undefined {
  try {
    return void parseJaasConfig(text)
  } catch (error) {
    if (!(error instanceof JaasError)) throw error
    return error.message
  }
}

/** Returns the value of `sasl.jaas.config` that has these users. */
export function formatJaasUsers(users: ReadonlyMap<string, string>): string {
  const quote = (text: string) => `"${text.replaceAll(/["\\\r\n]/g, '\\$&')}"`
  const options = Array.from(users, ([user, password]) => ` ${quote(USER_PREFIX + user)}=${quote(password)}`)
  return `PlainLoginModule required${options.join('')};`
}

/**
 * Returns the users of each section. As in Java, `${name}` in a password is one of the system `properties`.
 * Throws a `JaasError` if the file has another form, or if such a property is missing.
 */
export function parseJaasFile(
  file: string,
  properties: ReadonlyMap<string, string>,
): Map<string, PlainUsers> {
  const reader = new JaasReader(file)
  const expand = ({ text, position }: Token) =>
    text.replaceAll(
      /\$\{([^}]+)\}/g,
      (_, name) =>
        properties.get(name) ?? reader.fail(position, 'a password names a property that no -D option sets'),
    )
  const sections = new Map<string, PlainUsers>()
  while (!reader.isAtEnd) {
    const { text: section, position } = reader.take('text')
    if (sections.has(section)) reader.fail(position, 'an earlier section has the same name')
    const modules: LoginModule[] = []
    reader.take('{')
    while (!reader.isNext('}')) modules.push(reader.takeModule(expand))
    reader.take('}')
    reader.take(';')
    sections.set(section, plainUsersOf(modules))
  }
  return sections
}

/** As in Kafka, the first module that names a user counts, and an empty password admits nobody. */
function plainUsersOf(modules: readonly LoginModule[]): PlainUsers {
  const plain = modules.filter(({ name }) => PLAIN_MODULE.test(name))
  if (plain.length === 0) return undefined
  const options = new Map(plain.toReversed().flatMap(({ options }) => [...options]))
  const users = [...options].filter(([name, password]) => name.startsWith(USER_PREFIX) && password !== '')
  return new Map(users.map(([name, password]) => [name.slice(USER_PREFIX.length), password]))
}

class JaasReader {
  readonly #text: string
  /** The remaining tokens, with the next one last. */
  readonly #tokens: Token[]

  constructor(text: string) {
    this.#text = text
    this.#tokens = tokensOf(text).reverse()
  }

  get isAtEnd(): boolean {
    return this.#tokens.length === 0
  }

  isNext(kind: Token['kind']): boolean {
    return this.#tokens.at(-1)?.kind === kind
  }

  take(kind: Token['kind']): Token {
    const token = this.#tokens.pop()
    if (token?.kind === kind) return token
    const position = token?.position ?? this.#text.trimEnd().length
    return this.fail(position, `expected ${kind === 'text' ? 'a name or a value' : kind}`)
  }

  /** `readPassword` gets the value of each option that defines a user for PLAIN. */
  takeModule(readPassword = ({ text }: Token) => text): LoginModule {
    const name = this.take('text').text
    const flag = this.take('text')
    if (!FLAG.test(flag.text)) this.fail(flag.position, 'expected "required" after the name of the module')
    const options = new Map<string, string>()
    while (this.isNext('text')) {
      const option = this.take('text').text
      this.take('=')
      const value = this.take('text')
      const isUser = PLAIN_MODULE.test(name) && option.startsWith(USER_PREFIX)
      options.set(option, isUser ? readPassword(value) : value.text)
    }
    this.take(';')
    return { name, options }
  }

  fail(position: number, problem: string): never {
    throw new JaasError(`line ${this.#text.slice(0, position).split('\n').length}: ${problem}`)
  }
}

function tokensOf(source: string): Token[] {
  return [...source.matchAll(TOKEN)].flatMap(
    ({ 1: double, 2: single, 3: word, 4: sign, index: position }) => {
      const text = (double ?? single)?.replaceAll(ESCAPE, unescapeChar) ?? word
      if (text !== undefined) return { kind: 'text', text, position }
      return sign === undefined ? [] : { kind: sign as Token['kind'], text: sign, position }
    },
  )
}

function unescapeChar(_: string, octal: string | undefined, char: string): string {
  return octal === undefined ? (CONTROLS[char] ?? char) : String.fromCharCode(Number.parseInt(octal, 8))
}
