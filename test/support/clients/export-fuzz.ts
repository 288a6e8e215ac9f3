/**
 * Sends damaged conversations of NBD and NFS. It needs only a `Network`, so it runs in a simulation and
 * against a process. The volume and the file system `fuzz` take the damage. `polite` must stay as it is.
 */
import type { Address, Network } from '../../../src/base/network.ts'
import { pick, type Random } from '../../../src/base/random.ts'
import { broken } from '../harness/mutations.ts'
import { be, NbdClient, NbdCommand, NbdOption } from './nbd-client.ts'
import { encodeCall, marked, NfsClient, NfsError } from './nfs-client.ts'

export interface ExportPorts {
  readonly network: Pick<Network, 'connect'>
  readonly nbd: Address
  readonly nfs: Address
  /** Waits for as long as a broker needs for some requests. */
  settle(): Promise<void>
}

export const VOLUME_BYTES = 64 << 20

const text = (value: string) => Buffer.concat([be(4, value.length), Buffer.from(value)])

export function nbdRequest(command: number, offset: number, length: number): Buffer {
  return Buffer.concat([be(4, 0x25609513), be(2, 0), be(2, command), be(8, 1), be(8, offset), be(4, length)])
}

/** Opens a connection for any bytes, and ignores the answers. */
export async function dial({ network }: ExportPorts, address: Address) {
  const closed = Promise.withResolvers<void>()
  const events = { data() {}, drain() {}, close: () => closed.resolve() }
  return { connection: await network.connect(address, () => events), closed: closed.promise }
}

async function sendAndLeave(ports: ExportPorts, address: Address, bytes: Buffer, random: Random) {
  const { connection, closed } = await dial(ports, address)
  const cut = random.below(bytes.length + 1)
  connection.send([bytes.subarray(0, cut)])
  connection.send([bytes.subarray(cut)])
  // Some clients leave while their requests run.
  if (random.below(4) > 0) await Promise.race([closed, ports.settle()])
  connection.destroy()
}

/** Has one conversation of NBD, with damage in an option, in a request, or anywhere. */
export function fuzzNbd(ports: ExportPorts, random: Random): Promise<void> {
  const option = (code: number, ...parts: Buffer[]) => {
    const data = Buffer.concat(parts)
    return Buffer.concat([Buffer.from('IHAVEOPT'), be(4, code), be(4, data.length), data])
  }
  const contexts = (name: string) => Buffer.concat([text(name), be(4, 1), text('base:allocation')])
  const datas = [contexts('fuzz'), Buffer.concat([text('fuzz@a'), be(2, 1), be(2, 3)]), Buffer.alloc(0)]
  const anyData = () => pick(random, datas)
  const anyOption = () => option(random.below(12), broken(anyData(), random, anyData))
  const anyRequest = () => {
    const command = pick(random, [0, 0, 1, 1, 1, 3, 4, 5, 6, 7, 7])
    const length = pick(random, [0, 1, 511, 4_096, 9_000, 70_000])
    const offset = pick(random, [0, 4_096, random.below(99_999), VOLUME_BYTES - length, VOLUME_BYTES])
    const head = nbdRequest(command, offset, length)
    const sent = random.below(4) > 0 ? head : broken(head, random, () => head)
    return Buffer.concat([sent, Buffer.alloc(command === NbdCommand.WRITE ? length : 0, random.below(2))])
  }
  const structured = [
    option(NbdOption.STRUCTURED_REPLY),
    option(NbdOption.SET_META_CONTEXT, contexts('fuzz/a')),
  ]
  const whole = Buffer.concat([
    be(4, 3),
    ...Array.from({ length: random.below(3) }, anyOption),
    ...(random.below(2) ? structured : []),
    option(NbdOption.GO, text('fuzz/a'), be(2, 0)),
    ...Array.from({ length: 8 }, anyRequest),
    nbdRequest(NbdCommand.DISC, 0, 0),
  ])
  const bytes = pick(random, [whole, whole, whole, broken(whole, random, anyRequest), random.bytes(64)])
  return sendAndLeave(ports, ports.nbd, bytes, random)
}

/** Returns a valid call of each procedure that has arguments, in a new directory. */
async function validCalls(nfs: NfsClient, name: string): Promise<Buffer[]> {
  const changes = { mode: 0o777 }
  const handle = (await nfs.call('MKDIR', { handle: await nfs.mount('/fuzz'), name, changes })).handle!
  const file = await nfs.create(handle, 'file')
  const [place, to, verifier] = [{ handle, name: 'file' }, { handle, name: 'new' }, Buffer.alloc(8)]
  const time = [1, 1] as const
  const all = { mode: 0o600, uid: 1, gid: 1, size: 40_000, atime: time, mtime: time }
  const range = { handle: file, offset: 32_760, count: 16 }
  const listing = { handle, cookie: 0, verifier, maxCount: 4_096 }
  const device = [1, 3] as const
  return [
    encodeCall('MNT', { path: `/fuzz/${name}` }),
    encodeCall('EXPORT', {}),
    ...(['GETATTR', 'READLINK', 'FSSTAT', 'FSINFO', 'PATHCONF'] as const).map(one =>
      encodeCall(one, { handle }),
    ),
    ...(['LOOKUP', 'REMOVE', 'RMDIR'] as const).map(one => encodeCall(one, place)),
    encodeCall('SETATTR', { handle: file, changes: all }),
    encodeCall('ACCESS', { handle, access: 63 }, { user: { uid: 7, gids: [1, 2] } }),
    encodeCall('READ', range),
    encodeCall('COMMIT', range),
    encodeCall('WRITE', { ...range, stability: 'UNSTABLE', data: Buffer.alloc(16, 1) }),
    encodeCall('CREATE', { ...place, how: { kind: 'unchecked', changes: all } }),
    encodeCall('CREATE', { ...to, how: { kind: 'exclusive', verifier } }),
    encodeCall('MKDIR', { ...to, changes: all }),
    encodeCall('SYMLINK', { ...to, changes, target: '../file' }),
    encodeCall('MKNOD', { ...to, what: { kind: 'BLOCK', changes, device } }),
    encodeCall('RENAME', { ...place, to }),
    encodeCall('LINK', { handle: file, to }),
    encodeCall('READDIR', listing),
    encodeCall('READDIRPLUS', { ...listing, dirCount: 512 }),
  ]
}

/** Sends damaged calls in whole records, which must get an answer or a close. Then breaks a record. */
export async function fuzzNfs(ports: ExportPorts, random: Random): Promise<void> {
  const connect = () => NfsClient.connect(ports.network, ports.nfs)
  let nfs = await connect()
  const calls = await validCalls(nfs, random.bytes(8).toString('hex'))
  const anyCall = () => pick(random, calls)
  for (let left = 30; left > 0; left--) {
    if (nfs.isClosed) nfs = await connect()
    let call = Buffer.from(anyCall())
    // An extreme word among the arguments leaves the call well-formed, so it reaches the file system.
    const word = pick(random, [0, 1, 2, 0x1f_ffff, 0x7fff_ffff, 0xffff_ffff, random.u32()])
    const at = Math.max(4, call.length - 4 - 4 * random.below(18))
    if (random.below(3) > 0) call.writeUInt32BE(word, at)
    else call = Buffer.concat([call.subarray(0, 4), broken(call.subarray(4), random, anyCall)])
    const xid = random.u32()
    call.writeUInt32BE(xid)
    const cut = random.below(call.length)
    const record =
      cut % 4 ? [marked(call)] : [marked(call.subarray(0, cut), false), marked(call.subarray(cut))]
    await nfs.exchange(xid, Buffer.concat(record)).catch(error => {
      if (!(error instanceof NfsError ? error.status !== 'SYSTEM_ERR' : nfs.isClosed)) throw error
    })
  }
  nfs.close()
  const stream = Buffer.concat([marked(anyCall()), marked(anyCall(), false), marked(anyCall())])
  await sendAndLeave(
    ports,
    ports.nfs,
    random.below(4) ? broken(stream, random, anyCall) : random.bytes(64),
    random,
  )
}

/** Opens a client of each kind. The function that it returns writes through both, and compares. */
export async function politeClients({ network, nbd, nfs }: ExportPorts) {
  const disk = await NbdClient.open(network, nbd, 'polite/a')
  const files = await NfsClient.connect(network, nfs)
  const how = { kind: 'unchecked', changes: { mode: 0o666 } } as const
  const handle = (await files.call('CREATE', { handle: await files.mount('/polite'), name: 'a', how }))
    .handle!
  return {
    async check(data: Buffer): Promise<void> {
      await Promise.all([disk.write(0, data), files.write(handle, 0, data)])
      const read = await files.call('READ', { handle, offset: 0, count: data.length })
      if (!read.data.equals(data) || !(await disk.read(0, data.length)).equals(data))
        throw new Error('a polite client has read other bytes than it has written')
    },
    async close(): Promise<void> {
      files.close()
      await disk.disconnect()
    },
  }
}

/** Returns the lines of the metrics that show memory which a port has not freed. */
export function heldMemory(metrics: string): string[] {
  return ['volumes', 'files']
    .map(port => new RegExp(`^loggerhead_${port}_request_bytes_held .*`, 'm').exec(metrics)![0])
    .filter(line => !line.endsWith(' 0'))
}
