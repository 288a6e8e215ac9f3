/** Groups the interfaces to the outside world. Tests and simulations can replace their implementations. */
import type { DnsOptions, DnsRecords } from './certificates/dns-records.ts'
import type { Clock } from './clock.ts'
import type { Disk } from './disk.ts'
import type { ReadDocument } from './documents.ts'
import type { HostProcess } from './host-process.ts'
import type { HttpServer } from './http/http.ts'
import type { Network } from './network.ts'
import type { BucketOptions } from './objects/bucket.ts'
import type { ObjectStore } from './objects/object-store.ts'
import type { Random } from './random.ts'
import type { SecretSources } from './secret-sources.ts'
import type { Thread } from './thread.ts'

export interface World {
  clock: Clock
  random: Random
  disk: Disk
  network: Network
  http: HttpServer
  readDocument: ReadDocument
  /** Returns a file that the build has put into `dist/console`, or undefined if there is no such file. */
  readAsset?: ((name: string) => Promise<Buffer | undefined>) | undefined
  /** Describes how the installed files have changed since the start. Returns undefined if they have not. */
  findInstallationChange?: (() => Promise<string | undefined>) | undefined
  host: HostProcess
  /** What placeholders in the settings can read. Without this, none can be resolved. */
  secrets?: SecretSources | undefined
  /** Returns a new thread for long computations. Without this, they run on the event loop. */
  openThread?: (() => Thread) | undefined
  /** Returns a client for a bucket of S3. Without this, only a folder can be an object store. */
  openBucket?: ((options: BucketOptions, clock: Clock) => ObjectStore) | undefined
  /** Returns the records of a zone in DNS. Only the challenge DNS-01 of ACME needs this. */
  openDns?: ((options: DnsOptions, clock: Clock) => Promise<DnsRecords>) | undefined
}
