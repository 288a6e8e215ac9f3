/** Finds, describes and ends transactions with Kafka's command-line tool `kafka-transactions`. */
import { type Answer, tool } from '../kafka-tools/tool.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { fetched, onStage, type RawProducer, type Stage, settledEnd } from './raw-producer.ts'

const HOUR_MS = 3_600_000

/** Titles of the columns whose values differ from run to run. */
const changing = new Set([
  'ProducerId',
  'CoordinatorId',
  'Coordinator',
  'LastTimestamp',
  'CurrentTransactionStartTimeMs',
  'TransactionDurationMs',
  'Duration(min)',
  'LatestCoordinatorEpoch',
])

/** Returns the lines of a table as objects, without the values that differ from run to run. */
function table({ code, rows }: Answer, prefix = '') {
  const [titles = [], ...lines] = rows
  const cells = (line: string[]) =>
    Object.fromEntries(
      titles.map((title, index) => [title, changing.has(title) ? typeof line[index] : line[index]]),
    )
  const wanted = lines.filter(line => line.some(cell => cell.startsWith(prefix)))
  return {
    code,
    titles,
    lines: wanted
      .map(cells)
      .map(line => JSON.stringify(line))
      .sort(),
  }
}

type Play = (
  stage: Stage & { ask: (...args: string[]) => Promise<Answer> },
  open: RawProducer,
) => Promise<unknown>

/** Plays a scenario in which one transaction is open, with a record that was written an hour ago. */
function withOpenTransaction(fixture: Scene, play: Play): Promise<unknown> {
  return onStage(fixture, async stage => {
    const open = stage.producer()
    await open.init()
    await open.write(stage.topic, 'a')
    await open.commit()
    await settledEnd(stage.client, stage.topic)
    await open.write(stage.topic, 'b', Date.now() - HOUR_MS)
    const ask = (...args: string[]) => tool('kafka-transactions', fixture.bootstrap, args)
    return play({ ...stage, ask }, open)
  })
}

const timeoutMs = 200_000

suite('kafka-transactions', scenario => {
  scenario(
    'lists and describes transactions',
    fixture =>
      withOpenTransaction(fixture, async ({ ask, topic }, open) => {
        const list = async (...args: string[]) => table(await ask('list', ...args), fixture.name())
        return {
          listed: await list(),
          matching: await list('--transactional-id-pattern', `${fixture.name()}.*`),
          long: await list('--duration-filter', '3600000'),
          described: table(await ask('describe', '--transactional-id', open.id)),
          producers: table(await ask('describe-producers', '--topic', topic, '--partition', '0')),
          hanging: table(await ask('find-hanging', '--topic', topic)),
          unknown: (await ask('describe', '--transactional-id', 'nobody')).code,
        }
      }),
    { timeoutMs },
  )

  scenario(
    'ends transactions',
    fixture =>
      withOpenTransaction(fixture, async ({ ask, client, topic, producer }, open) => {
        const abort = async (offset: number) => {
          const where = ['--topic', topic, '--partition', '0', '--start-offset', String(offset)]
          return (await ask('abort', ...where)).code
        }
        const answers = {
          wrongOffset: await abort(0),
          aborted: await abort(2),
          end: await settledEnd(client, topic),
          commit: await open.copy().commit(),
        }
        const next = producer({ id: open.id })
        await next.init()
        await next.write(topic, 'c')
        return {
          ...answers,
          terminated: (await ask('forceTerminateTransaction', '--transactionalId', open.id)).code,
          laterCommit: await next.commit(),
          log: await settledEnd(client, topic).then(() => fetched(client, topic, true)),
          unknown: (await ask('forceTerminateTransaction', '--transactionalId', fixture.name('nobody'))).code,
        }
      }),
    { timeoutMs },
  )
})
