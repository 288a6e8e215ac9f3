/**
 * Reads the users in `sasl.jaas.config`, which Kafka has for logins with PLAIN:
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret" user_bob="other";
 */

const USER = /(?:^|\s)user_([^\s=]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s";]+))/g

/** Returns the password of each user. */
export function jaasUsers(text: string): ReadonlyMap<string, string> {
  return new Map(
    Array.from(text.matchAll(USER), ([, user = '', quoted, plain = '']) => [
      user,
      quoted?.replace(/\\(.)/g, '$1') ?? plain,
    ]),
  )
}
