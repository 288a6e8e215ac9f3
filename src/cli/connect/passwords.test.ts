/**
 * Runs the command on a pseudo-terminal, which `script` of util-linux provides.
 *
 * @module-tag system
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'

const bin = fileURLToPath(new URL('../../../bin/loggerhead.js', import.meta.url))
const loggerhead = `'${process.execPath}' '${bin}'`

/** Runs a line of the shell, types `keys` when it asks for a password, and returns what the screen shows. */
async function onTerminal(line: string, keys: string): Promise<string> {
  const script = spawn('script', ['-qc', line, '/dev/null'], { env: { ...process.env, SHELL: '/bin/sh' } })
  let screen = ''
  script.stdout.on('data', text => {
    screen += text
    if (screen.endsWith('password for admin: ')) script.stdin.write(keys)
  })
  await once(script, 'close')
  return screen
}

describe.runIf(process.platform === 'linux')('the prompt for a password', () => {
  test('shows nothing, can be corrected, and leaves the records in the pipe alone', async () => {
    const { broker } = await startLiveBroker({
      config: {
        'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'sasl.jaas.config': 'PlainLoginModule required user_admin="sesame";',
      },
    })
    await broker.createTopic('orders')
    const login = `-b 127.0.0.1:${broker.port} --user admin -X sasl.mechanism=PLAIN`
    const screen = await onTerminal(`echo tea | ${loggerhead} produce orders ${login}`, 'sesamx\x7fe\r')
    expect(screen).not.toContain('sesam')
    expect((await broker.records('orders')).map(({ value }) => String(value))).toEqual(['tea'])
  })

  test('ends with Ctrl-C, and the terminal has its former mode', async () => {
    const line = `stty -g; ${loggerhead} topic list -b localhost:1 --user admin < /dev/null; echo $?; stty -g`
    const [before, , code, after] = (await onTerminal(line, 'ses\x03')).split('\r\n')
    expect([code, after]).toEqual(['130', before])
  })
})
