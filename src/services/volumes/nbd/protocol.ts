/**
 * The numbers of the Network Block Device protocol, under the names of its specification
 * (https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md). All integers are big-endian.
 */

/** `NBDMAGIC`, `IHAVEOPT`, and the flags FIXED_NEWSTYLE and NO_ZEROES. */
export const GREETING = Buffer.from('NBDMAGICIHAVEOPT\0\x03')
export const ClientFlag = { FIXED_NEWSTYLE: 1, NO_ZEROES: 2 } as const

export const NbdMagic = {
  OPTION: 0x49484156_454f5054n,
  OPTION_REPLY: 0x0003e889_045565a9n,
  REQUEST: 0x25609513,
  SIMPLE_REPLY: 0x67446698,
  STRUCTURED_REPLY: 0x668e33ef,
} as const

export const NbdOption = {
  EXPORT_NAME: 1,
  ABORT: 2,
  LIST: 3,
  STARTTLS: 5,
  INFO: 6,
  GO: 7,
  STRUCTURED_REPLY: 8,
  LIST_META_CONTEXT: 9,
  SET_META_CONTEXT: 10,
} as const

export const NbdReply = {
  ACK: 1,
  SERVER: 2,
  INFO: 3,
  META_CONTEXT: 4,
  ERR_UNSUP: 0x80000001,
  ERR_POLICY: 0x80000002,
  ERR_INVALID: 0x80000003,
  ERR_TLS_REQD: 0x80000005,
  ERR_UNKNOWN: 0x80000006,
} as const

export const NbdInfoType = { EXPORT: 0, BLOCK_SIZE: 3 } as const

export const ExportFlag = {
  HAS_FLAGS: 1,
  READ_ONLY: 2,
  SEND_FLUSH: 4,
  SEND_FUA: 8,
  SEND_TRIM: 32,
  SEND_WRITE_ZEROES: 64,
  CAN_MULTI_CONN: 256,
} as const

export const NbdCommand = {
  READ: 0,
  WRITE: 1,
  DISC: 2,
  FLUSH: 3,
  TRIM: 4,
  WRITE_ZEROES: 6,
  BLOCK_STATUS: 7,
} as const
export const CommandFlag = { FUA: 1, NO_HOLE: 2, REQ_ONE: 8 } as const
export const NbdChunkType = { NONE: 0, OFFSET_DATA: 1, BLOCK_STATUS: 5, ERROR: 0x8001 } as const
export const Errno = { EPERM: 1, EIO: 5, EINVAL: 22, ENOSPC: 28 } as const

/** The one metadata context. The server chooses its id. */
export const ALLOCATION = { name: 'base:allocation', id: 1, HOLE_OF_ZEROS: 3 } as const

/** The longest READ or WRITE. Clients that do not ask for the limit assume this one. */
export const PAYLOAD_BYTES_MAX = 32 << 20

/** Encodes an unsigned integer. */
export function uint(bytes: 2 | 4 | 8, value: number | bigint): Buffer {
  const encoded = Buffer.allocUnsafe(bytes)
  if (bytes === 8) encoded.writeBigUInt64BE(BigInt(value))
  else encoded.writeUIntBE(Number(value), 0, bytes)
  return encoded
}
