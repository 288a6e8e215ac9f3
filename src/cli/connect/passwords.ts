/**
 * Gets the passwords that no option, variable or file has supplied. A command asks only on a terminal, so a
 * script fails with advice instead of waiting for an answer.
 */
import { KeyStorePasswordError } from '../../security/key-store/key-store-error.ts'
import { UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'

/** The part of a terminal that asks for passwords. */
export type Prompt = Pick<Terminal, 'askSecret'>

const answers = new WeakMap<Prompt['askSecret'], Map<string, Promise<string | undefined>>>()

/** Asks each question once on a terminal, because the brokers and their services need the same passwords. */
export function askOnce(prompt: Prompt, question: string): Promise<string | undefined> {
  const known = answers.getOrInsertComputed(prompt.askSecret, () => new Map())
  return known.getOrInsertComputed(question, () => prompt.askSecret(question))
}

/**
 * Returns a password that is to be stored, which may be empty. On a terminal the user types it twice, because
 * a typing error is invisible. Otherwise it is the first line of standard input.
 */
export async function readNewPassword(terminal: Terminal, user: string): Promise<string> {
  const typed = terminal.isTyped ? await terminal.askSecret(`new password for ${user}: `) : undefined
  if (typed === undefined) return firstLine(terminal)
  if (typed === '' || typed === (await terminal.askSecret('confirm the password: '))) return typed
  throw new UsageError('the passwords do not match, so nothing was changed')
}

async function firstLine({ input, closeInput }: Terminal): Promise<string> {
  const chunks: Buffer[] = []
  for await (const chunk of input) {
    chunks.push(chunk)
    if (chunk.includes('\n')) break
  }
  closeInput()
  return String(Buffer.concat(chunks)).split(/\r?\n/, 1)[0]!
}

/**
 * Returns the result of `read`, which decrypts the key store `name`. If the store needs another password,
 * asks for it, and calls `read` once more with the answer.
 */
export async function unlocked<T>(prompt: Prompt, name: string, read: (typed?: string) => T): Promise<T> {
  try {
    return read()
  } catch (error) {
    const typed = error instanceof KeyStorePasswordError && (await askOnce(prompt, `password for ${name}: `))
    if (!typed) throw error
    return read(typed)
  }
}
