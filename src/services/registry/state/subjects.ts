/**
 * The names of subjects. A context is a namespace with its own ids, and is part of the name:
 *
 *     orders-value            the subject `orders-value` in the default context, `.`
 *     :.staging:orders-value  the same in the context `.staging`
 *
 * A *scope* is what can have a config or a mode: a subject, a context such as `:.staging:`, the default
 * context as the empty text, or `:.__GLOBAL:` for all contexts.
 */
import { RegistryError } from './errors.ts'

export const DEFAULT_CONTEXT = '.'
/** Stands for any context in the prefix of a list: `:*:orders`. */
export const ANY_CONTEXT = '*'
export const GLOBAL_SCOPE = ':.__GLOBAL:'
/** One record has the highest ids of all contexts, with their names. */
const CONTEXT_LENGTH_MAX = 255

/** Skips any number of `:.:`. Otherwise a command and its record could mean different subjects. */
export function splitSubject(spelled: string): { context: string; name: string } {
  const subject = spelled.startsWith(':.:') ? spelled.replace(/^(?::\.:)+/, '') : spelled
  if (!subject.startsWith(':.') && !subject.startsWith(':*:'))
    return { context: DEFAULT_CONTEXT, name: subject }
  const end = subject.indexOf(':', 1)
  return end < 0
    ? { context: subject.slice(1), name: '' }
    : { context: subject.slice(1, end), name: subject.slice(end + 1) }
}

export function joinSubject(context: string, name: string): string {
  return context === DEFAULT_CONTEXT ? name : `:${context}:${name}`
}

export function contextOf(subject: string): string {
  return splitSubject(subject).context
}

/** Returns the one spelling of a subject or a scope. One that names no context is in `context`. */
export function qualifySubject(subject: string, context = DEFAULT_CONTEXT): string {
  const { context: own, name } = splitSubject(subject)
  return joinSubject(name === subject ? context : own, name)
}

export function isContext(scope: string): boolean {
  return splitSubject(scope).name === ''
}

/** Returns whether a scope has a subject. As in Confluent's registry, the default context has all here. */
export function isWithin(subject: string, scope: string): boolean {
  if (scope === '' || scope === GLOBAL_SCOPE || scope === subject) return true
  return isContext(scope) && contextOf(subject) === contextOf(scope)
}

/** Returns the topic whose rights a subject has. */
export function topicOfSubject(subject: string): string {
  return splitSubject(subject).name.replace(/-(?:key|value)$/, '')
}

/** Throws unless a scope may get a config or a mode. */
export function requireScope(scope: string): void {
  const { context, name } = splitSubject(scope)
  if (context.length > CONTEXT_LENGTH_MAX)
    refuse(scope, `its context has more than ${CONTEXT_LENGTH_MAX} characters`)
  if (/\p{Cc}/u.test(scope)) refuse(scope, 'it contains a control character')
  if (name === '__GLOBAL' || name === '__EMPTY' || context === ANY_CONTEXT)
    refuse(scope, 'the name is reserved')
}

/** Throws unless a subject may get versions. */
export function requireSubject(subject: string): void {
  requireScope(subject)
  if (isContext(subject)) refuse(subject, 'it has no name after its context')
  if (subject.startsWith(GLOBAL_SCOPE)) refuse(subject, 'the context is reserved')
}

function refuse(subject: string, reason: string): never {
  throw new RegistryError(
    'INVALID_SUBJECT',
    `${JSON.stringify(subject.slice(0, 300))} is not a valid subject: ${reason}`,
  )
}
