/** Reads a streamed response of a service without a connection. */
import type { RpcMessage } from '../../../src/base/rpc.ts'

/** Returns a whole response, for a caller in this process. */
export async function collectRpcMessage(message: RpcMessage): Promise<Buffer> {
  if (Buffer.isBuffer(message)) return message
  try {
    const length = await message.measure(Infinity)
    const parts: Buffer[] = []
    for await (const part of message.parts()) parts.push(part)
    return Buffer.concat(parts, length)
  } finally {
    message.release()
  }
}
