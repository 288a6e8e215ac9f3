/**
 * Runs the clients in Python and Go. Each is a program that reads one job on each line, and prints one line
 * with its result or its error.
 */
import { join } from 'node:path'
import { goProgram } from '../../../test/support/harness/go.ts'
import { lastLines, launchLines } from '../../../test/support/harness/process.ts'
import { pythonWith } from '../../support/python-packages.ts'
import { type Client, encodedDescriptors, type Job, schemaOfOrders } from './client.ts'

const folder = import.meta.dirname

export async function startPython(logFile: string): Promise<Client> {
  const python = await pythonWith(join(folder, 'requirements.txt'))
  return startProgram('env', [...python, join(folder, 'serializers.py')], logFile)
}

export async function startGo(logFile: string): Promise<Client> {
  return startProgram(await goProgram('franz-go-sr', join(folder, 'go')), [], logFile)
}

/** The program ends with this process. */
function startProgram(command: string, args: readonly string[], logFile: string): Client {
  const waiting: ((line: string) => void)[] = []
  const program = launchLines(command, args, logFile, line => waiting.shift()!(line))
  const ended = program.ended.then(code => JSON.stringify({ error: `exit ${code}: ${lastLines(logFile)}` }))
  const ask = async (job: Job) => {
    const answered = new Promise<string>(resolve => waiting.push(resolve))
    const line = { ...job, schema: schemaOfOrders(job.format), descriptors: encodedDescriptors }
    program.write(`${JSON.stringify(line)}\n`)
    const { result, error } = JSON.parse(await Promise.race([answered, ended]))
    if (error) throw new Error(error)
    return result
  }
  return { serialize: ask, deserialize: ask }
}
