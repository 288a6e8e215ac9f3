/**
 * Asks for a password on the terminal of this process, without showing what the user types.
 *
 * The prompt opens the terminal itself, as ssh and sudo do. So standard input may be a pipe with records, and
 * none of its bytes are read here. However the prompt ends, the terminal has its former mode afterwards.
 */
import { closeSync, openSync, writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { ReadStream } from 'node:tty'

const [KEYBOARD, SCREEN] =
  process.platform === 'win32' ? ['\\\\.\\CONIN$', '\\\\.\\CONOUT$'] : ['/dev/tty', '/dev/tty']

/** The line that the user has typed, or the reason why there is none. Ctrl-D types an empty line. */
export type SecretAnswer = { readonly line: string } | 'interrupted' | 'no-terminal'

export async function promptForSecret(question: string): Promise<SecretAnswer> {
  let screen: number
  try {
    screen = openSync(SCREEN, 'r+')
  } catch {
    return 'no-terminal'
  }
  const input = new ReadStream(openSync(KEYBOARD, 'r+'))
  // Without an output, readline edits the line but shows nothing. It turns the terminal's own echo off here,
  // before the question invites the user to type.
  const editor = createInterface({ input, terminal: true, historySize: 0 })
  try {
    writeSync(screen, question)
    return await new Promise<SecretAnswer>(resolve => {
      editor.once('line', line => resolve({ line }))
      editor.once('close', () => resolve({ line: '' }))
      editor.once('SIGINT', () => resolve('interrupted'))
      // After Ctrl-Z and `fg`, readline would no longer read.
      editor.on('SIGTSTP', () => {})
    })
  } finally {
    editor.close()
    input.destroy()
    writeSync(screen, '\n')
    closeSync(screen)
  }
}
