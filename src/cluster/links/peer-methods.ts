/** The methods of the features that still wrap their calls in envelopes of their own. */
import { bytesCodec, peerMethod } from '../../protocol/peer-method.ts'

const codecs = { input: bytesCodec, output: bytesCodec }

export const PeerMethod = {
  CALL_SHARED_LOG: peerMethod('envelope.CALL_SHARED_LOG', codecs),
}
