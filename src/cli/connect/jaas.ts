/**
 * Reads the setting `sasl.jaas.config` of Kafka's clients, which names a Java class and its options:
 *
 *     org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="…";
 */

export interface JaasConfig {
  /** The name of the class without its package. Undefined if the text has another form. */
  readonly module: string | undefined
  readonly options: ReadonlyMap<string, string>
}

const LOGIN = /^\s*(?:[\w$]+\.)*([\w$]+)\s+(?:required|requisite|sufficient|optional)\b([\s\S]*?);?\s*$/i
const OPTION = /([\w.-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s";]+))/g

export function parseJaas(text: string): JaasConfig {
  const [, module, rest = ''] = LOGIN.exec(text) ?? []
  const pairs = Array.from(rest.matchAll(OPTION), ([, name = '', quoted, plain = '']): [string, string] => [
    name,
    quoted?.replaceAll(/\\(.)/g, '$1') ?? plain,
  ])
  return { module, options: new Map(pairs) }
}
