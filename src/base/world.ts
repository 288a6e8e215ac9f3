/** Groups the interfaces to the outside world. Tests and simulations can replace their implementations. */
import type { Clock } from './clock.ts'
import type { Disk } from './disk.ts'
import type { ReadDocument } from './documents.ts'
import type { HostProcess } from './host-process.ts'
import type { HttpServer } from './http.ts'
import type { Network } from './network.ts'
import type { Random } from './random.ts'

export interface World {
  clock: Clock
  random: Random
  disk: Disk
  network: Network
  http: HttpServer
  readDocument: ReadDocument
  host: HostProcess
}
