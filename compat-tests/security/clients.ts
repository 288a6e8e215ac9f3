/** Lists the clients of the security suites, and lets each of them connect in every way. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { confluentMissing } from '../confluent/client.ts'
import { playConfluent } from '../confluent/logins.ts'
import { ensurePython, pythonMissing, pythonProgram } from '../support/python.ts'
import type { Case } from './cases.ts'
import { type Answer, playKafkajs, playKcat, playPlatformatic } from './node-clients.ts'

/** The answers of a client by the titles of the cases. */
export type Answers = ReadonlyMap<string, PromiseSettledResult<Answer>>

export interface SecuredClient {
  name: string
  /** Reason why the client cannot run on this machine. */
  missing?: string | undefined
  /** Tells which cases the client does not support. */
  skips?: RegExp
  /** Tells in which cases Apache Kafka refuses the client, because the client makes a mistake. */
  onlyLoggerhead?: RegExp
  /** Connects in every way, in several at the same time. */
  play(cases: readonly Case[]): Promise<Answers>
}

/**
 * Removes from an error what differs from run to run: addresses, times, and how a version of OpenSSL begins
 * its errors.
 */
function settled(answer: Answer): PromiseSettledResult<Answer> {
  const refused = answer.refused
    ?.replaceAll(/(\w+:\/\/)?127\.0\.0\.1:\d+(\/bootstrap: )?/g, '')
    .replace(/ \(after \d+ms in state \w+\)/, '')
    .replace(/\w*:?error:\w+:SSL routines:\w*:[\w/]+ (alert [a-z ]+).*/s, '$1')
  return { status: 'fulfilled', value: refused === undefined ? answer : { refused } }
}

const failed = (reason: unknown): PromiseSettledResult<Answer> => ({ status: 'rejected', reason })

const slug = (text: string) => text.toLowerCase().replace(/[^a-z0-9]+/g, '-')

/** Returns a client of which each case is a call of a function. */
function called(
  name: string,
  play: (one: Case, name: string) => Promise<Answer>,
  limits: Pick<SecuredClient, 'missing' | 'skips' | 'onlyLoggerhead'> = {},
): SecuredClient {
  const answerTo = async (one: Case) =>
    [one.title, await play(one, slug(`${name} ${one.title}`)).then(settled, failed)] as const
  return { name, ...limits, play: async cases => new Map(await Promise.all(cases.map(answerTo))) }
}

interface Line {
  scenario: string
  answer?: Answer
  error?: string
}

/** Returns a client that is a program of its own. It reads the cases from a file, and prints its answers. */
function launched(
  name: string,
  command: (path: string) => Promise<[command: string, ...args: string[]]>,
  missing?: string,
): SecuredClient {
  const play = async (cases: readonly Case[]) => {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-cases-'))
    try {
      const path = join(folder, 'cases.json')
      await writeFile(path, JSON.stringify(cases))
      const [program, ...args] = await command(path)
      const output = await runOrThrow(program, args, { timeoutMs: 240_000 })
      const lines = output.split('\n').filter(line => line.startsWith('{'))
      return new Map(
        lines
          .map(line => JSON.parse(line) as Line)
          .map(({ scenario, answer, error }) => [scenario, answer ? settled(answer) : failed(error)]),
      )
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }
  return { name, missing, play }
}

const python = (name: string) =>
  launched(name, async path => [await ensurePython(), pythonProgram('logins.py'), name, path], pythonMissing)
const go = (name: string) =>
  launched(name, async path => [await goProgram(`${name}-logins`), path], goMissing)

export const clients: readonly SecuredClient[] = [
  called('kafkajs', playKafkajs),
  called('platformatic', playPlatformatic),
  called('confluent-javascript', playConfluent, { missing: confluentMissing }),
  // kcat has no option for a token. Debian's kcat uses librdkafka 2.0, which sends its nonce twice in SCRAM.
  called('kcat', playKcat, { skips: /OAUTHBEARER|token/, onlyLoggerhead: /^logs in by SCRAM/ }),
  launched('java', async path => {
    await ensureKafkaJars()
    return ['java', ...javaArguments(fileURLToPath(new URL('Logins.java', import.meta.url)), [path])]
  }),
  python('confluent-kafka'),
  python('kafka-python'),
  go('franz-go'),
  go('sarama'),
]
