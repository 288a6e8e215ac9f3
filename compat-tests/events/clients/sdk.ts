/**
 * Converts between events and messages with the CloudEvents SDKs. The programs in Python and Go read an array
 * of jobs, and print an array of results.
 */
import { join } from 'node:path'
import { CloudEvent, HTTP, Kafka } from 'cloudevents'
import { goProgram } from '../../../test/support/harness/go.ts'
import { runOrThrow } from '../../../test/support/harness/process.ts'
import { pythonWith } from '../../support/python-packages.ts'

/** An event in the JSON format. */
export type JsonEvent = Record<string, unknown>

/** A request of HTTP, or a record. Its body is in base64. */
export interface Message {
  readonly headers: Record<string, string>
  readonly body: string
  /** The key of a record. The SDK for JavaScript keeps `partitionkey` only there. */
  readonly key?: string | undefined
}

type Binding = 'http' | 'kafka'
export type Mode = 'binary' | 'structured'

export interface Sdk {
  write(jobs: readonly { binding: Binding; mode: Mode; event: JsonEvent }[]): Promise<Message[]>
  read(jobs: readonly { binding: Binding; message: Message }[]): Promise<JsonEvent[]>
}

const folder = import.meta.dirname

export async function python(): Promise<Sdk> {
  return programOf('env', [...(await pythonWith(join(folder, 'requirements.txt'))), join(folder, 'sdk.py')])
}

export async function go(): Promise<Sdk> {
  return programOf(await goProgram('cloudevents-sdk', join(folder, 'go')), [])
}

function programOf(command: string, args: readonly string[]): Sdk {
  const ask = async (jobs: object) =>
    JSON.parse(await runOrThrow(command, args, { input: JSON.stringify(jobs) }))
  return { write: ask, read: ask }
}

export async function javaScript(): Promise<Sdk> {
  const bindings = { http: HTTP, kafka: Kafka }
  return {
    write: async jobs =>
      jobs.map(({ binding, mode, event: { data_base64: encoded, ...event } }) => {
        const data = typeof encoded === 'string' ? Buffer.from(encoded, 'base64') : event.data
        const message = bindings[binding][mode](new CloudEvent({ ...event, data }))
        const { headers, body = '', key } = message as typeof message & Pick<Message, 'key'>
        const bytes = Buffer.from(
          typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body),
        )
        // The SDK has a header even for an attribute that is undefined.
        return { headers: JSON.parse(JSON.stringify(headers)), body: bytes.toString('base64'), key }
      }),
    read: async jobs =>
      jobs.map(({ binding, message: { headers, body: encoded, key } }) => {
        const bytes = Buffer.from(encoded, 'base64')
        const body = headers['content-type'] === 'application/octet-stream' ? bytes : String(bytes)
        const message = { headers, body, key, value: body }
        return JSON.parse(JSON.stringify(bindings[binding].toEvent(message)))
      }),
  }
}
