/** Turns the requests of a history into calls of Confluent's REST API, and notes them with their answers. */
import type { RegistryEnvironment } from '../environment.ts'
import type { Answer, Call, Request, SchemaHistory, Version } from './history.ts'

type ApiRequest = Exclude<Request, { kind: 'put' }>

/** The codes with which a registry says that it cannot answer now. */
const UNAVAILABLE = [50001, 50002, 50004]

/** Each schema has a field with its own name, and the first word of that name decides its type. */
const FORMATS = {
  AVRO: (name: string, isNumber: boolean) =>
    JSON.stringify({
      type: 'record',
      name: 'Event',
      fields: [
        { name: 'value', type: isNumber ? 'int' : 'string' },
        { name, type: 'int', default: 0 },
      ],
    }),
  JSON: (name: string, isNumber: boolean) =>
    JSON.stringify({ title: name, type: isNumber ? 'integer' : 'string' }),
  PROTOBUF: (name: string, isNumber: boolean) =>
    `syntax = "proto3"; message Event { ${isNumber ? 'int32' : 'string'} ${name} = 1; }`,
}

export const SCHEMA_TYPES = Object.keys(FORMATS) as (keyof typeof FORMATS)[]

/** Returns a schema as the API has it. The name of a subject may contain its format. The default is Avro. */
export function definitionOf(subject: string, name: string) {
  const schemaType = SCHEMA_TYPES.find(type => subject.includes(type)) ?? 'AVRO'
  return { schemaType, schema: FORMATS[schemaType](name, name.startsWith('number')) }
}

export class RegistryClient {
  readonly #stage: RegistryEnvironment
  readonly #history: SchemaHistory
  /** Why the last call had no answer. */
  lastError = 'none'
  #lastTime = 0

  constructor(stage: RegistryEnvironment, history: SchemaHistory) {
    this.#stage = stage
    this.#history = history
  }

  /** Asks a broker once. Resolves with undefined if there is no answer. */
  async call(subject: string, request: ApiRequest, broker = this.#anyBroker()): Promise<Answer | undefined> {
    const call = this.#begin(subject, request, broker)
    await this.#send(call, request, broker)
    return call.answer
  }

  /** Asks one broker after another until there is an answer. In the history, this is one long call. */
  async insist(subject: string, request: ApiRequest, goesOn: () => Promise<boolean>, broker?: number) {
    const call = this.#begin(subject, request, broker)
    do await this.#send(call, request, broker ?? this.#anyBroker())
    while (!call.answer && (await goesOn()))
    return call.answer
  }

  /**
   * Returns a time for the history that is later than all before it. Virtual time does not pass between an
   * answer and the next call, and the checker takes calls with equal times for concurrent ones.
   */
  now(): number {
    this.#lastTime = Math.max(this.#stage.clock.mono(), this.#lastTime + 1e-6)
    return this.#lastTime
  }

  #anyBroker(): number {
    const brokers = this.#stage.brokers()
    return brokers[this.#stage.random.below(brokers.length)]!
  }

  #begin(subject: string, request: Request, broker: number | undefined): Call {
    const call = { subject, request, broker, calledAt: this.now(), answeredAt: Infinity }
    this.#history.calls.push(call)
    return call
  }

  async #send(call: Call, request: ApiRequest, broker: number): Promise<void> {
    const line = lineOf(call.subject, request)
    const sent = 'schema' in request ? JSON.stringify(definitionOf(call.subject, request.schema)) : undefined
    const { status, body } = await this.#stage
      .fetch(broker, line, sent)
      .catch(error => ({ status: 0, body: String(error) }))
    if (status === 200 || status === 404 || status === 409) {
      call.answeredAt = this.now()
      call.answer = { status, versions: status === 200 ? versionsIn(JSON.parse(body), request) : [] }
      return
    }
    this.lastError = `broker ${broker} has answered ${line} with ${status} ${body}`
    // A broker that stops answers with 503.
    const isUnavailable =
      status === 0 || status === 503 || UNAVAILABLE.some(code => body.includes(`:${code},`))
    if (!isUnavailable) this.#history.errors.push(this.lastError)
  }
}

function lineOf(subject: string, request: ApiRequest): string {
  switch (request.kind) {
    case 'register':
      return `POST /subjects/${subject}/versions`
    case 'look up':
      return `POST /subjects/${subject}`
    case 'read id':
      return `GET /schemas/ids/${request.id}?subject=${subject}`
    case 'list':
      return `GET /schemas?subjectPrefix=${subject}&deleted=true`
    case 'delete': {
      const version = request.version === undefined ? '' : `/versions/${request.version}`
      return `DELETE /subjects/${subject}${version}?permanent=${request.isPermanent}`
    }
  }
}

interface Description {
  readonly version: number
  readonly id?: number
  readonly schema: string
  readonly deleted?: boolean
}

function versionsIn(body: unknown, request: ApiRequest): Partial<Version>[] {
  return ([body].flat() as (number | Description)[]).map(one => {
    if (typeof one === 'number') return { version: one }
    const id = request.kind === 'read id' ? request.id : one.id
    const schema = /(number|text)_\d+/.exec(one.schema)?.[0] ?? one.schema
    return { version: one.version, id, schema, isDeleted: one.deleted ?? false }
  })
}
