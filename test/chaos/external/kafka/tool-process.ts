/**
 * Runs one of the programs that Kafka's system tests use, and collects the JSON lines that it prints. The
 * program can be ended and started again, and each run has its own list of events.
 */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { javaArguments } from '../../../support/harness/kafka-jars.ts'
import { lastLines, launchLines, until } from '../../../support/harness/process.ts'
import { progressMs } from '../workload.ts'
import type { ToolEvent } from './tool-events.ts'

type Program = 'VerifiableProducer' | 'VerifiableConsumer' | 'TransactionalMessageCopier'

export class ToolProcess<Event = ToolEvent> {
  readonly name: string
  /** The events of each run, in the order in which the program printed them. */
  readonly runs: Event[][] = []
  readonly #program: Program
  readonly #args: readonly string[]
  readonly #folder: string
  #process: ReturnType<typeof launchLines> | undefined

  constructor(name: string, program: Program, args: readonly string[], folder: string) {
    this.name = name
    this.#program = program
    this.#args = args
    this.#folder = folder
  }

  get events(): Event[] {
    return this.runs.flat()
  }

  get isRunning(): boolean {
    return this.#process?.isRunning ?? false
  }

  start(moreArgs: readonly string[] = []): void {
    const events: Event[] = []
    this.runs.push(events)
    const args = javaArguments(`org.apache.kafka.tools.${this.#program}`, [...this.#args, ...moreArgs])
    this.#process = launchLines('java', args, this.#file('log'), line => {
      if (line.startsWith('{')) events.push(JSON.parse(line))
      else appendFileSync(this.#file('log'), `${line}\n`)
    })
  }

  /** Ends the program, and resolves when all its output has been collected. */
  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const running = this.#process
    if (!running) return
    if (running.isRunning) running.kill(signal)
    await until(`${this.name} to end after ${signal}`, () => !running.isRunning, progressMs)
    await running.drained
  }

  /** Throws if the program has ended by itself. */
  requireRunning(): void {
    if (!this.isRunning) throw new Error(`${this.name} has ended:\n${lastLines(this.#file('log'))}`)
  }

  /** Kills the program, and saves its events next to its log. */
  async close(): Promise<void> {
    await this.stop('SIGKILL')
    for (const events of this.runs)
      appendFileSync(this.#file('jsonl'), events.map(event => `${JSON.stringify(event)}\n`).join(''))
  }

  #file(extension: string): string {
    return join(this.#folder, `${this.name}.${extension}`)
  }
}
