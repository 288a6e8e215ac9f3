/**
 * Turns the subject of a client's certificate into the name of a user, by `ssl.principal.mapping.rules`. The
 * rules have Kafka's form, separated by commas:
 *
 *     RULE:^CN=(.*?),OU=Sales.*$/$1@sales/L    the name in lower case; U means upper case
 *     DEFAULT                                  the whole subject
 *
 * The first rule whose pattern matches the whole subject decides.
 */

interface Rule {
  readonly pattern: RegExp
  readonly replacement: string
  readonly letters: string
}

const RULE = /^\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/

export class PrincipalRules {
  readonly #rules: readonly Rule[]

  private constructor(rules: readonly Rule[]) {
    this.#rules = rules
  }

  /** Returns the rules in a text, or undefined if it has a mistake. */
  static parse(text: string): PrincipalRules | undefined {
    const rules: Rule[] = []
    for (let rest = text; rest.trim() !== '';) {
      const found = RULE.exec(rest)
      if (!found) return undefined
      const [whole, pattern = '.*', replacement = '$0', letters = ''] = found
      try {
        rules.push({ pattern: new RegExp(`^(?:${pattern})$`), replacement, letters })
      } catch {
        return undefined
      }
      rest = rest.slice(whole.length)
    }
    return new PrincipalRules(rules)
  }

  /** Returns the name of the user with this subject, or undefined if no rule matches. */
  nameOf(subject: string): string | undefined {
    // Without any rule, the subject is the name.
    if (this.#rules.length === 0) return subject
    for (const { pattern, replacement, letters } of this.#rules) {
      const match = pattern.exec(subject)
      if (!match) continue
      const name = replacement.replaceAll(/\\(.)|\$(\d)/g, (whole, escaped, group) => {
        if (escaped !== undefined) return escaped
        return Number(group) < match.length ? (match[Number(group)] ?? '') : whole
      })
      if (letters === 'L') return name.toLowerCase()
      return letters === 'U' ? name.toUpperCase() : name
    }
    return undefined
  }
}
