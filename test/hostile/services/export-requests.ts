/** Derives hostile requests for NFS and NBD from their tables of procedures, options and commands. */
import { MOUNT, NFS } from '../../../src/services/files/nfs/messages.ts'
import { XdrReader } from '../../../src/services/files/nfs/xdr.ts'
import {
  ALLOCATION,
  GREETING,
  NbdCommand,
  NbdMagic,
  NbdOption,
  uint,
} from '../../../src/services/volumes/nbd/protocol.ts'
import { encodeCall, marked, type ProcedureName } from '../../support/clients/nfs-client.ts'
import { type Series, series } from './series.ts'
import { mapFields, shapeOfExample, variantsOf } from './shapes.ts'
import { LARGE, type Target } from './state.ts'
import { overTcp } from './transport.ts'

const SIZES = [4_096, 256 << 10, 32 << 20, 2 ** 31 - 1, 2 ** 32 - 1]

/** Repeats a small request, as a client does that never waits for a response. */
const pipelined = (request: Buffer, count: number) =>
  Buffer.concat(Array(request.length > 2_000 ? 1 : count).fill(request))

export function* nfsRequestsOf({ ports }: Target, handles: readonly Buffer[]): Generator<Series> {
  const port = ports.files!
  yield series(
    'nfs',
    'declared sizes',
    SIZES.map(size => () => overTcp(port, uint(4, size))),
  )
  for (const [name, { args }] of Object.entries({ ...MOUNT.procedures, ...NFS.procedures })) {
    // In XDR, the number 1 is valid everywhere, and makes each optional field present.
    const ones = args.read(new XdrReader(Buffer.alloc(1_024, uint(4, 1))))
    const send = (value: unknown) => {
      try {
        return overTcp(port, pipelined(marked(encodeCall(name as ProcedureName, value as never)), 64))
      } catch {
        return undefined // the value does not fit its field
      }
    }
    const examples = handles.map(handle => withValidFields(ones, handle))
    yield series(
      `nfs ${name}`,
      'valid',
      examples.map(example => () => send(example)),
    )
    const variants = examples.flatMap(example => [...variantsOf(shapeOfExample(example))])
    for (const [path, ofField] of Map.groupBy(variants, ({ path }) => path))
      yield series(
        `nfs ${name}`,
        path,
        ofField.flatMap(({ builders }) => builders).map(build => () => send(build())),
      )
  }
}

function withValidFields(value: unknown, handle: Buffer): unknown {
  if (value?.constructor !== Object) return value
  const sizes = { offset: 0, cookie: 0, dirCount: 1 << 20, maxCount: 1 << 20 }
  const valid: Record<string, unknown> = {
    ...sizes,
    handle,
    name: LARGE,
    path: `/${LARGE}`,
    mode: 0o777,
    uid: undefined,
    gid: undefined,
    guard: undefined,
  }
  return mapFields(value as Record<string, unknown>, (field, name) =>
    name in valid ? valid[name] : withValidFields(field, handle),
  )
}

export function* nbdRequestsOf({ ports }: Target): Generator<Series> {
  const send = (ignoredBytes: number, ...parts: Buffer[]) =>
    overTcp(ports.volumes!, Buffer.concat([uint(4, 3), ...parts]), ignoredBytes)
  const text = (value: string) => Buffer.concat([uint(4, Buffer.byteLength(value)), Buffer.from(value)])
  const head = (option: number, bytes: number) =>
    Buffer.concat([uint(8, NbdMagic.OPTION), uint(4, option), uint(4, bytes)])
  const example = { name: `${LARGE}/holder`, queries: [ALLOCATION.name as string] }
  const optionOf = (option: number, { name, queries } = example) => {
    const rest =
      option >= NbdOption.LIST_META_CONTEXT ? [uint(4, queries.length), ...queries.map(text)] : [uint(2, 0)]
    const data = Buffer.concat([text(name), ...rest])
    return Buffer.concat([head(option, data.length), data])
  }
  for (const [name, option] of Object.entries(NbdOption)) {
    yield series(
      `nbd ${name}`,
      'declared sizes',
      SIZES.map(size => () => send(GREETING.length, head(option, size))),
    )
    yield series(
      `nbd ${name}`,
      'many messages',
      [head(option, 0), optionOf(option)].map(bytes => () => send(GREETING.length, pipelined(bytes, 5_000))),
    )
    for (const { path, builders } of variantsOf(shapeOfExample(example)))
      yield series(
        `nbd ${name}`,
        path,
        builders.map(build => () => send(GREETING.length, optionOf(option, build() as typeof example))),
      )
  }
  const handshake = [
    head(NbdOption.STRUCTURED_REPLY, 0),
    optionOf(NbdOption.SET_META_CONTEXT),
    optionOf(NbdOption.GO),
  ]
  const erasesData = (name: string) => Number(/TRIM|ZEROES/.test(name))
  for (const [name, command] of Object.entries(NbdCommand).sort(
    ([a], [b]) => erasesData(a) - erasesData(b),
  )) {
    const requestOf = (size: number) =>
      Buffer.concat([uint(4, NbdMagic.REQUEST), uint(4, command), uint(8, 1), uint(8, 0), uint(4, size)])
    yield series(
      `nbd ${name}`,
      'declared sizes',
      SIZES.map(size => () => send(1_000, ...handshake, pipelined(requestOf(size), 200))),
    )
  }
}
