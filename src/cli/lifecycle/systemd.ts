/**
 * Tells systemd that this process is ready. Our own unit and those for etcd have `Type=notify`: systemd then
 * waits for this message, and ends the process if none comes.
 */
import type { Logger } from '../../base/logger.ts'

/** Does nothing if systemd does not wait. Node cannot write to systemd's socket, so a program does it. */
export async function notifySystemd(env: Readonly<NodeJS.ProcessEnv>, logger: Logger): Promise<void> {
  if (!env.NOTIFY_SOCKET) return
  // Other starts do not need the code that runs programs.
  const { runProgram } = await import('../../base/node/foreground-process.ts')
  const { PATH = '', NOTIFY_SOCKET } = env
  await runProgram(['systemd-notify', '--ready'], { PATH, NOTIFY_SOCKET }).catch((error: Error) => {
    const text = `systemd may not know that this process is ready: systemd-notify: ${error.message}`
    logger.warn({ event: 'systemd-unaware' }, text)
  })
}
