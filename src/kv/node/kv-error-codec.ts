/** Lets the errors of the key-value store pass between brokers. */
import type { PeerErrorCodec } from '../../protocol/peer-method.ts'
import { KvError } from '../errors.ts'

export const kvErrorCodec: PeerErrorCodec<Pick<KvError, 'error' | 'detail'>> = {
  encode: error => (error instanceof KvError ? { error: error.error, detail: error.detail } : undefined),
  decode: ({ error, detail }) => new KvError(error, detail),
}
