/** The log of one replica, as the broker describes it. */
import type { Output } from '../../data/api.ts'

export type Log = NonNullable<Extract<Output<'GET /segments'>['log'], { value: unknown }>['value']>
