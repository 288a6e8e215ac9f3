/**
 * The surroundings of a broker that can end as if its process had been killed, although the real process goes
 * on.
 *
 * - `kill` closes all timers, sockets, files and locks of the broker. What it has written stays.
 * - After that, the broker's code waits forever: no timer runs, and no operation of the disk or the network
 *   ends. So the broker can neither do anything nor report an error, and the garbage collector frees it.
 * - Between `freeze` and `resume`, the broker notices nothing, as after SIGSTOP. Its connections stay open.
 */
import type { DnsRecords } from '../base/certificates/dns-records.ts'
import type { Clock, Timer } from '../base/clock.ts'
import type { DirectoryLock, Disk, DiskSpace, File, FileOpenOptions, LockOptions } from '../base/disk.ts'
import type { ReadDocument } from '../base/documents.ts'
import type { HostProcess } from '../base/host-process.ts'
import type { HttpHandler, HttpServer } from '../base/http/http.ts'
import type { Address, Connection, ConnectionEvents, Listener, Network } from '../base/network.ts'
import type { ObjectStore } from '../base/objects/object-store.ts'
import type { Random } from '../base/random.ts'
import type { Thread } from '../base/thread.ts'
import type { TlsClient, TlsServer } from '../base/tls.ts'
import type { World } from '../base/world.ts'

type Close = () => unknown

/** A process: whether it still runs, and everything that it has open. */
class Life {
  isOver = false
  readonly aborting = new AbortController()
  readonly #open = new Set<Close>()
  readonly #underWay = new Set<Promise<unknown>>()
  readonly #watchers = new Set<() => void>()
  #ending: Promise<void> | undefined
  /** The events that wait while the process is frozen. Undefined if it is not. */
  #missed: (() => void)[] | undefined

  get isFrozen(): boolean {
    return this.#missed !== undefined && !this.isOver
  }

  freeze(): void {
    this.#missed ??= []
  }

  resume(): void {
    const missed = this.#missed ?? []
    this.#missed = undefined
    for (const event of missed) this.deliver(event)
  }

  /** Lets the broker notice an event: now, when it resumes, or never if it was killed. */
  deliver(event: () => void): void {
    if (this.isOver) return
    if (this.#missed) this.#missed.push(event)
    else event()
  }

  /** Notes something to close when the process is killed. Returns a function that removes the note. */
  hold(close: Close): () => void {
    this.#open.add(close)
    return () => void this.#open.delete(close)
  }

  /**
   * Begins an operation of the outside world, unless the process was killed. The returned promise settles
   * only while the process runs.
   */
  wait<T>(begin: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.isOver) return
      const operation = begin()
      this.#underWay.add(operation)
      const end = (settle: () => void) => {
        this.#underWay.delete(operation)
        this.deliver(settle)
      }
      operation.then(
        result => end(() => resolve(result)),
        error => end(() => reject(error)),
      )
    })
  }

  /** Returns the result of the broker's work, or rejects with `error()` if the process is killed first. */
  outlive<T>(work: Promise<T>, error: () => Error): Promise<T> {
    return new Promise((resolve, reject) => {
      const fail = () => reject(error())
      if (this.isOver) return fail()
      this.#watchers.add(fail)
      work.then(resolve, reject).finally(() => this.#watchers.delete(fail))
    })
  }

  end(): Promise<void> {
    this.#ending ??= this.#end()
    return this.#ending
  }

  async #end(): Promise<void> {
    this.isOver = true
    this.aborting.abort()
    const closeAll = async () => {
      const all = [...this.#open]
      this.#open.clear()
      await Promise.allSettled(all.map(async close => close()))
    }
    // Timers and sockets end now. An operation that has begun ends by itself, and may still open a file.
    const closing = closeAll()
    await Promise.allSettled([closing, ...this.#underWay])
    await closeAll()
    for (const fail of this.#watchers) fail()
  }
}

export class KillableWorld implements World {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly network: Network
  readonly http: HttpServer
  readonly readDocument: ReadDocument
  readonly host: HostProcess
  readonly openThread: World['openThread']
  readonly openBucket: World['openBucket']
  readonly openDns: World['openDns']
  readonly readAsset: World['readAsset']
  readonly #life = new Life()

  constructor(world: World) {
    const { clock, random, disk, network, http, readDocument, readAsset, host, openThread, openBucket } =
      world
    this.clock = new LifeClock(this.#life, clock)
    this.random = random
    this.disk = new LifeDisk(this.#life, disk)
    this.network = new LifeNetwork(this.#life, network)
    this.http = {
      serve: (address, options) =>
        this.#life.wait(async () => {
          const handler: HttpHandler = request =>
            new Promise(resolve => this.#life.deliver(() => resolve(options.handler(request))))
          return listenerOf(this.#life, await http.serve(address, { ...options, handler }))
        }),
    }
    this.readDocument = (url, limits) => this.#life.wait(() => readDocument(url, limits))
    this.host = host
    this.readAsset = readAsset
    this.openThread = openThread && (() => threadOf(this.#life, openThread()))
    this.openBucket = openBucket && ((...args) => storeOf(this.#life, openBucket(...args)))
    const { openDns } = world
    this.openDns =
      openDns && ((...args) => this.#life.wait(async () => dnsOf(this.#life, await openDns(...args))))
  }

  get isKilled(): boolean {
    return this.#life.isOver
  }

  get isFrozen(): boolean {
    return this.#life.isFrozen
  }

  freeze(): void {
    this.#life.freeze()
  }

  resume(): void {
    this.#life.resume()
  }

  /** Ends the process. Resolves when its files are closed, so that another process can open them. */
  kill(): Promise<void> {
    return this.#life.end()
  }

  /** Returns the result of the broker's work, or rejects with `error()` if the broker is killed first. */
  outlive<T>(work: Promise<T>, error: () => Error): Promise<T> {
    return this.#life.outlive(work, error)
  }
}

class LifeClock implements Clock {
  readonly #life: Life
  readonly #clock: Clock

  constructor(life: Life, clock: Clock) {
    this.#life = life
    this.#clock = clock
  }

  mono(): number {
    return this.#clock.mono()
  }

  wall(): number {
    return this.#clock.wall()
  }

  get timers(): number {
    return this.#clock.timers
  }

  after(delayMs: number, run: () => void, tag: string): Timer {
    if (this.#life.isOver) return { cancel() {} }
    let isCancelled = false
    const fire = () => {
      forget()
      if (!isCancelled) run()
    }
    const timer = this.#clock.after(delayMs, () => this.#life.deliver(fire), tag)
    const cancel = () => {
      isCancelled = true
      forget()
      timer.cancel()
    }
    const forget = this.#life.hold(cancel)
    return { cancel }
  }

  soon(run: () => void): void {
    this.#clock.soon(() => this.#life.deliver(run))
  }
}

class LifeNetwork implements Network {
  readonly #life: Life
  readonly #network: Network

  constructor(life: Life, network: Network) {
    this.#life = life
    this.#network = network
  }

  listen(
    address: Address,
    accept: (connection: Connection) => ConnectionEvents,
    failed?: (error: Error) => void,
    tls?: TlsServer,
  ): Promise<Listener> {
    return this.#life.wait(async () => {
      const listener = await this.#network.listen(address, one => this.#begin(one, accept), failed, tls)
      return listenerOf(this.#life, listener)
    })
  }

  connect(
    address: Address,
    begin: (connection: Connection) => ConnectionEvents,
    signal?: AbortSignal,
    tls?: TlsClient,
  ): Promise<Connection> {
    return this.#life.wait(() => this.#network.connect(address, one => this.#begin(one, begin), signal, tls))
  }

  lookUp(host: string): Promise<string[]> {
    return this.#life.wait(() => this.#network.lookUp(host))
  }

  #begin(connection: Connection, begin: (connection: Connection) => ConnectionEvents): ConnectionEvents {
    const life = this.#life
    const forget = life.hold(() => connection.destroy())
    if (life.isOver) connection.destroy()
    const events = life.isOver ? undefined : begin(connection)
    return {
      secured: () => life.deliver(() => events?.secured?.()),
      data(bytes) {
        if (life.isOver) return
        if (!life.isFrozen) return events?.data(bytes)
        const copy = Buffer.from(bytes)
        connection.pause()
        life.deliver(() => {
          connection.resume()
          events?.data(copy)
        })
      },
      drain: () => life.deliver(() => events?.drain()),
      close: () => {
        forget()
        life.deliver(() => events?.close())
      },
    }
  }
}

function listenerOf(life: Life, listener: Listener): Listener {
  const forget = life.hold(() => listener.close())
  const close = () => {
    forget()
    return life.wait(() => listener.close())
  }
  return { address: listener.address, close }
}

function threadOf(life: Life, thread: Thread): Thread {
  life.hold(() => thread.close())
  return { run: (task, input) => life.wait(() => thread.run(task, input)), close: () => thread.close() }
}

function storeOf(life: Life, store: ObjectStore): ObjectStore {
  const forget = life.hold(() => store.close())
  return {
    url: store.url,
    loaded: store.loaded,
    put: (name, parts) => life.wait(() => store.put(name, parts)),
    get: (name, range) => life.wait(() => store.get(name, range)),
    list: (prefix, limit, after) => life.wait(() => store.list(prefix, limit, after)),
    delete: name => life.wait(() => store.delete(name)),
    close() {
      forget()
      store.close()
    },
  }
}

function dnsOf(life: Life, dns: DnsRecords): DnsRecords {
  const forget = life.hold(() => dns.close())
  return {
    present: record => life.wait(() => dns.present(record)),
    whenVisible: record => life.wait(() => dns.whenVisible(record)),
    cleanUp: record => life.wait(() => dns.cleanUp(record)),
    close() {
      forget()
      dns.close()
    },
  }
}

class LifeDisk implements Disk {
  readonly #life: Life
  readonly #disk: Disk
  readonly offload?: NonNullable<Disk['offload']>
  readonly durability: Disk['durability']

  constructor(life: Life, disk: Disk) {
    this.durability = disk.durability
    this.#life = life
    this.#disk = disk
    if (!disk.offload) return
    this.offload = (task, input, signal, guard) =>
      life.wait(() => disk.offload!(task, input, AbortSignal.any([signal, life.aborting.signal]), guard))
  }

  get isSyncing(): boolean {
    return this.#disk.isSyncing
  }

  absolute(path: string): string {
    return this.#disk.absolute(path)
  }

  open(path: string, options: FileOpenOptions): Promise<File> {
    return this.#life.wait(async () => new LifeFile(this.#life, await this.#disk.open(path, options)))
  }

  rename(from: string, to: string): Promise<void> {
    return this.#life.wait(() => this.#disk.rename(from, to))
  }

  remove(path: string): Promise<void> {
    return this.#life.wait(() => this.#disk.remove(path))
  }

  removeDirectory(path: string): Promise<void> {
    return this.#life.wait(() => this.#disk.removeDirectory(path))
  }

  removeEmptyDirectory(path: string): Promise<void> {
    return this.#life.wait(() => this.#disk.removeEmptyDirectory(path))
  }

  list(path: string): Promise<string[]> {
    return this.#life.wait(() => this.#disk.list(path))
  }

  makeDirectory(path: string): Promise<void> {
    return this.#life.wait(() => this.#disk.makeDirectory(path))
  }

  exists(path: string): Promise<boolean> {
    return this.#life.wait(() => this.#disk.exists(path))
  }

  birthTimeOf(path: string): Promise<string | undefined> {
    return this.#life.wait(() => this.#disk.birthTimeOf(path))
  }

  syncDirectory(path: string): Promise<void> {
    return this.#life.wait(() => this.#disk.syncDirectory(path))
  }

  space(path: string): Promise<DiskSpace> {
    return this.#life.wait(() => this.#disk.space(path))
  }

  lock(path: string, holder: string, options?: LockOptions): Promise<DirectoryLock> {
    const life = this.#life
    return life.wait(async () => {
      const lock = await this.#disk.lock(path, holder, options)
      const forget = life.hold(() => lock.release())
      const release = () => {
        forget()
        return life.wait(() => lock.release())
      }
      return { renew: () => life.wait(() => lock.renew()), release }
    })
  }
}

class LifeFile implements File {
  readonly path: string
  readonly #life: Life
  readonly #file: File
  readonly #forget: () => void

  constructor(life: Life, file: File) {
    this.path = file.path
    this.#life = life
    this.#file = file
    this.#forget = life.hold(() => file.close())
  }

  read(position: number, into: Uint8Array): Promise<number> {
    return this.#life.wait(() => this.#file.read(position, into))
  }

  /** Throws after the end of the node's life, because its files are closed then. */
  readNow(position: number, into: Uint8Array): number {
    return this.#file.readNow(position, into)
  }

  preload(position: number, bytes: number): Promise<number> {
    return this.#life.wait(() => this.#file.preload(position, bytes))
  }

  write(position: number, parts: readonly Uint8Array[]): Promise<void> {
    return this.#life.wait(() => this.#file.write(position, parts))
  }

  writeNow(position: number, bytes: Uint8Array): void {
    if (!this.#life.isOver) this.#file.writeNow(position, bytes)
  }

  sync(): Promise<void> {
    return this.#life.wait(() => this.#file.sync())
  }

  truncate(size: number): Promise<void> {
    return this.#life.wait(() => this.#file.truncate(size))
  }

  size(): Promise<number> {
    return this.#life.wait(() => this.#file.size())
  }

  close(): Promise<void> {
    this.#forget()
    return this.#life.wait(() => this.#file.close())
  }
}
