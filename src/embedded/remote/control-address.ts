/** The address of a control port with its token, as LOGGERHEAD_CONTROL has it: `TOKEN@127.0.0.1:PORT`. */

/** The only host of control ports. */
export const CONTROL_HOST = '127.0.0.1'

export interface ControlAddress {
  readonly port: number
  readonly token: string
}

export function formatControlAddress({ port, token }: ControlAddress): string {
  return `${token}@${CONTROL_HOST}:${port}`
}

/** Throws if there is no address, or another text. The message leaves out the text, which has a secret. */
export function parseControlAddress(text: string | undefined): ControlAddress {
  const [, token, host, port] = /^(\w+)@(.+):(\d{1,5})$/.exec(text ?? '') ?? []
  if (token && host === CONTROL_HOST) return { port: Number(port), token }
  const problem = text ? `is not TOKEN@${CONTROL_HOST}:PORT` : 'is not set'
  throw new Error(
    `LOGGERHEAD_CONTROL ${problem}: start the tests with "loggerhead run -- COMMAND", or add ` +
      "loggerhead/global-setup to your test runner's configuration",
  )
}
