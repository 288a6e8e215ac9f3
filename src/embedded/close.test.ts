/** @module-tag system */
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

test('closing leaves no socket, timer or file open, even with connected clients', async () => {
  const { left, code } = await runToItsEnd()
  expect(left).toEqual([])
  expect(code).toBe(0)
})

/** Runs the broker in another process, which exits by itself only if the broker leaves nothing open. */
async function runToItsEnd(): Promise<{ left: string[]; code: number | null }> {
  const script = fileURLToPath(
    new URL('../../test/support/checkers/close-and-list-remains.ts', import.meta.url),
  )
  const child = spawn(process.execPath, [script], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  child.stdout.on('data', (bytes: Buffer) => {
    output += bytes
  })
  const deadline = setTimeout(() => child.kill('SIGKILL'), 25_000)
  const code = await new Promise<number | null>(resolve => child.once('close', resolve))
  clearTimeout(deadline)
  return { left: output.split('\n').filter(Boolean), code }
}
