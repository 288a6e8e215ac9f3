/**
 * Restarts a broker while clients in Python and Go produce and consume. All clients use the broker at the
 * same time, each with its own topic. The broker creates a topic when a client first uses it. Loggerhead and
 * Apache Kafka are both stopped and started again. Loggerhead is also killed and started again.
 */
import { expect } from 'vitest'
import { type BrokerKind, type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { launchLines, sleep, until } from '../../test/support/harness/process.ts'
import type { Command } from '../support/programs.ts'
import { ensurePython, pythonMissing, pythonProgram } from '../support/python.ts'
import { suite } from '../support/scenario.ts'
import { warmUp } from '../support/warm-up.ts'

interface Client {
  missing: string | undefined
  command(): Promise<Command>
}

const python = (name: string): Client => ({
  missing: pythonMissing,
  command: async () => [await ensurePython(), pythonProgram(name)],
})

const go = (name: string): Client => ({ missing: goMissing, command: async () => [await goProgram(name)] })

const clients: Record<string, Client> = {
  'confluent-kafka': python('confluent_restart.py'),
  'kafka-python': python('kafka_python_restart.py'),
  'franz-go': go('franz-go'),
  sarama: go('sarama'),
}

interface Outcome {
  answer: unknown
  acknowledged: number
}

class Running {
  readonly #lines: string[] = []
  readonly #name: string
  readonly #process: ReturnType<typeof launchLines>

  constructor(name: string, [command, ...args]: Command, broker: BrokerProcess) {
    this.#name = name
    const log = `${broker.logFile}.${name}`
    const topic = `restart-${name}`
    this.#process = launchLines(command, [...args, broker.bootstrap, topic], log, line =>
      this.#lines.push(line),
    )
  }

  async says(what: string, pattern: RegExp, timeoutMs: number): Promise<string> {
    return until(
      `${this.#name} ${what}`,
      () => {
        const said = this.#lines.find(line => pattern.test(line))
        if (!said && !this.#process.isRunning) throw new Error(`${this.#name} ended before it was ${what}`)
        return said
      },
      timeoutMs,
    )
  }

  stop(): void {
    this.#process.write('stop\n')
  }

  end(): void {
    this.#process.kill('SIGKILL')
  }
}

/** Runs all available clients while the broker restarts, and returns the results of each client. */
async function restart(kind: BrokerKind): Promise<Map<string, Outcome>> {
  const here = Object.entries(clients).filter(([, { missing }]) => !missing)
  const commands = new Map<string, Command>()
  for (const [name, { command }] of here) commands.set(name, await command())
  const broker = await startBroker(kind, { settings: { 'num.partitions': '3' } })
  const running = new Map<string, Running>()
  try {
    await warmUp(broker)
    for (const [name, command] of commands) running.set(name, new Running(name, command, broker))
    await Promise.all([...running.values()].map(one => one.says('running', /^running$/, 60_000)))
    await broker.stop()
    await broker.start()
    await sleep(2_000)
    if (kind === 'loggerhead') {
      await broker.kill()
      await broker.start()
      await sleep(2_000)
    }
    for (const one of running.values()) one.stop()
    const outcomes = new Map<string, Outcome>()
    await Promise.all(
      [...running].map(async ([name, one]) => {
        outcomes.set(name, JSON.parse(await one.says('done', /^\{/, 120_000)) as Outcome)
      }),
    )
    return outcomes
  } finally {
    for (const one of running.values()) one.end()
    await broker.remove()
  }
}

const restarts = new Map<BrokerKind, Promise<Map<string, Outcome>>>()

for (const [name, { missing }] of Object.entries(clients))
  suite(
    `restart, ${name}`,
    scenario => {
      scenario(
        'continues without losing, duplicating or reordering records',
        async ({ kind }) => {
          if (!restarts.has(kind)) restarts.set(kind, restart(kind))
          const { answer, acknowledged } = (await restarts.get(kind)!).get(name)!
          expect(acknowledged).toBeGreaterThan(100)
          expect(answer).toEqual({ lost: 0, twice: 0, unordered: 0, failures: [], partitions: 3 })
          return answer
        },
        { timeoutMs: 300_000 },
      )
    },
    missing,
  )
