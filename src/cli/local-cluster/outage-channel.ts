/** Lets the console of a node of `--nodes --dev` reach the `Outages` in the supervisor's process. */
import { KafkaError } from '../../protocol/errors.ts'
import type { BrokerStatus, OutageControl, OutageRequest } from '../../services/outages.ts'

/** A message of a node. Without a request, it only asks for the list. */
export interface OutageMessage {
  readonly type: 'outages'
  readonly id: number
  readonly request?: OutageRequest | undefined
}

interface OutageAnswer extends Pick<OutageMessage, 'type' | 'id'> {
  readonly brokers: BrokerStatus[]
  readonly objection: string | undefined
}

export async function answerNode(outages: OutageControl, question: OutageMessage): Promise<OutageAnswer> {
  const { type, id, request } = question
  const objection =
    request &&
    (await outages.request(request).then(
      () => undefined,
      ({ message }: Error) => message,
    ))
  return { type, id, brokers: await outages.list(), objection }
}

/** Returns the supervisor's outages. If the supervisor ends before it answers, this process stops too. */
export function outagesOfSupervisor(): OutageControl {
  const waiting = new Map<number, (answer: OutageAnswer) => void>()
  let lastId = 0
  process.on('message', (answer: OutageAnswer) => {
    if (answer.type === 'outages') waiting.get(answer.id)?.(answer)
  })
  async function ask(request?: OutageRequest): Promise<BrokerStatus[]> {
    const question: OutageMessage = { type: 'outages', id: ++lastId, request }
    const { brokers, objection } = await new Promise<OutageAnswer>((resolve, reject) => {
      waiting.set(question.id, resolve)
      process.send!(
        question,
        error => error && reject(new KafkaError('BROKER_NOT_AVAILABLE', 'this broker is stopping')),
      )
    }).finally(() => waiting.delete(question.id))
    if (objection !== undefined) throw new KafkaError('INVALID_REQUEST', objection)
    return brokers
  }
  return { list: () => ask(), request: async request => void (await ask(request)) }
}
