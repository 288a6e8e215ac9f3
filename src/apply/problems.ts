/** The errors of `apply`. Each problem names the place in the declaration that has caused it. */
import { ConfigError } from '../settings/load.ts'

export interface DeclarationProblem {
  /** `FILE:LINE:COLUMN`, or the name of an option or a variable. */
  readonly place: string
  readonly message: string
}

export function problemText({ place, message }: DeclarationProblem): string {
  return `${place}: ${message}`
}

/** The declaration is invalid. Like an invalid setting, it stops a start. */
export class DeclarationError extends ConfigError {
  override name = 'DeclarationError'

  constructor(problems: readonly DeclarationProblem[]) {
    super([...new Set(problems.map(problemText))])
  }
}

/** The cluster refuses a part of the declaration, or contradicts it. Repeating the request does not help. */
export class ApplyRefusedError extends Error {
  override name = 'ApplyRefusedError'
  readonly problems: readonly DeclarationProblem[]

  constructor(problems: readonly DeclarationProblem[]) {
    super(problems.map(problemText).join('\n'))
    this.problems = problems
  }
}
