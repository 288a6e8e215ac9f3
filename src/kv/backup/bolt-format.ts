/**
 * The file format of bbolt, the database in which etcd keeps its state.
 *
 * A file consists of pages. Numbers are little-endian.
 *
 *     page      id (8), kind (2), number of elements (2), number of further pages that it continues in (4)
 *     meta      magic (4), version (4), page size (4), flags (4), root bucket (16), page of the free list (8),
 *               end of the used pages (8), transaction (8), FNV-1a of all this (8)
 *     free list ids of free pages (8 each)
 *     branch    elements of position (4), length of the key (4), page (8); then their keys
 *     leaf      elements of flags (4), position (4), length of the key (4) and of the value (4); then all keys
 *               and values
 *     bucket    page of its root (8), sequence (8); if the page is 0, the bucket's only leaf follows
 *
 * The positions of keys count from the beginning of their element. The first two pages are metas. The one
 * with the higher transaction is in force if it is valid, and the other one otherwise. A bucket is a tree of
 * pages. The buckets are the entries of a tree themselves, whose root is in the meta.
 */
export const BOLT_PAGE_HEADER_BYTES = 16
export const META_BYTES = 64
export const ELEMENT_BYTES = 16
export const BUCKET_BYTES = 16

export const BOLT_MAGIC = 0xed0cdaed
export const BOLT_VERSION = 2

export const PageKind = { BRANCH: 0x01, LEAF: 0x02, META: 0x04, FREE_LIST: 0x10 } as const
/** The flag of an element whose value is a bucket. */
export const IS_BUCKET = 0x01

const FNV_BASIS = 0xcbf29ce484222325n
const FNV_PRIME = 0x100000001b3n

/** Returns the checksum of a meta without its last field. */
export function checksumOf(meta: Buffer): bigint {
  let hash = FNV_BASIS
  for (const byte of meta.subarray(0, META_BYTES - 8))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * FNV_PRIME)
  return hash
}
