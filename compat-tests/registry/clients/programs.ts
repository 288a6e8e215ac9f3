/**
 * Runs the clients in Python and Go. Each is a program that reads one job on each line, and prints one line
 * with its result or its error.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheFolder, ensureCached } from '../../support/cache-folder.ts'
import { goProgram } from '../../support/go.ts'
import { lastLines, launchLines, runOrThrow } from '../../support/process.ts'
import { ensurePython } from '../../support/python.ts'
import { type Client, encodedDescriptors, type Job, schemaOfOrders } from './client.ts'

const folder = import.meta.dirname

export async function startPython(logFile: string): Promise<Client> {
  const python = await ensurePython()
  const requirements = join(folder, 'requirements.txt')
  const pins = createHash('sha256').update(python).update(readFileSync(requirements)).digest('hex')
  const packages = join(cacheFolder, `python-serializers-${pins.slice(0, 16)}`)
  await ensureCached(packages, partial => {
    const install = ['install', '--quiet', '--no-deps', '--target', partial, '-r', requirements]
    return runOrThrow(python, ['-m', 'pip', ...install], { timeoutMs: 300_000 })
  })
  return startProgram('env', [`PYTHONPATH=${packages}`, python, join(folder, 'serializers.py')], logFile)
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
