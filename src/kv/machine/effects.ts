/** The effects of a command besides its changes of keys. Those are in its write set. */
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import type { KvErrorName } from '../errors.ts'
import type { TxnResponse } from '../messages.ts'
import type { DeferredRead } from '../mvcc/transaction.ts'
import type { Alarm } from './command.ts'
import type { KvMachineState } from './machine-state.ts'
import type { ShardResult } from './shard-messages.ts'

export interface CommandEffects {
  readonly txn?: TxnResponse
  readonly reads?: readonly DeferredRead[]
  readonly hiddenBytes?: number
  readonly alarm?: Alarm | undefined
  readonly result?: EncodableMessage<typeof ShardResult>
  /** Set if the command is refused, and `result` says more. */
  readonly error?: KvErrorName
  readonly state?: Partial<KvMachineState>
  readonly operations?: readonly EngineOperation[]
}
