import { expect, test } from 'vitest'
import {
  bytes,
  decodeMessage,
  encodeMessage,
  int64,
  message,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { type EtcdMethods, rpcMethodOf, unary } from './method.ts'
import { withReflection } from './reflection-service.ts'

const Shared = { text: string(1) }
const ask: EtcdMethods = { Ask: unary({ one: message(1, Shared) }, {}, async () => ({})) }
const tell: EtcdMethods = { Tell: unary({ one: message(1, Shared) }, {}, async () => ({})) }
const services = withReflection({ 'first.Asking': ask, 'second.Telling': tell })

/** Sends one field of a request, and returns the field of the response that answers it. */
async function answerTo(version: string, field: number, text: string) {
  const { ServerReflectionInfo } = services[`grpc.reflection.${version}.ServerReflection`]!
  const method = rpcMethodOf(ServerReflectionInfo!)
  if (!('stream' in method)) throw new Error('this is no stream')
  // An empty text must be sent, too: which field there is says what the client wants.
  const request = Buffer.concat([Buffer.of(field * 8 + 2, text.length), Buffer.from(text)])
  const answers: Buffer[] = []
  await method.stream({
    headers: () => undefined,
    requests: (async function* () {
      yield request
    })(),
    send: async answer => void answers.push(answer as Buffer),
    signal: new AbortController().signal,
  })
  return answers[0]!
}

const FILE_BY_NAME = 3
const FILE_BY_SYMBOL = 4
const LIST = 7

test.each(['v1', 'v1alpha'])('%s names all services', async version => {
  for (const text of ['', '*']) {
    const answer = String(await answerTo(version, LIST, text))
    for (const name of Object.keys(services)) expect(answer).toContain(name)
  }
})

test('a file comes with those that it imports', async () => {
  const files = async (field: number, text: string) =>
    decodeMessage({ files: message(4, { file: bytes(1) }) }, await answerTo('v1', field, text)).files?.file
  // The last of several files is read here, which is the one that the others need.
  expect(String(await files(FILE_BY_SYMBOL, 'second.Telling.Tell'))).toContain('first.proto')
  expect(await files(FILE_BY_NAME, 'second.proto')).toEqual(await files(FILE_BY_SYMBOL, 'first.One.text'))
})

test('an unknown symbol is answered with an error, and the stream continues', async () => {
  const Answer = { error: message(7, { code: int64(1), text: string(2) }) }
  const answer = decodeMessage(Answer, await answerTo('v1', FILE_BY_SYMBOL, 'first'))
  expect(encodeMessage(Answer, answer).length).toBeGreaterThan(0)
  expect(answer.error).toMatchObject({ code: 5 })
})
