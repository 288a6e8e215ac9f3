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
import type { Clock } from '../base/clock.ts'
import type { DirectoryLock, Disk, File } from '../base/disk.ts'
import type { ReadDocument } from '../base/documents.ts'
import type { HostProcess } from '../base/host-process.ts'
import type { HttpHandler, HttpServer } from '../base/http/http.ts'
import type { Connection, ConnectionEvents, Listener, Network } from '../base/network.ts'
import type { ObjectStore } from '../base/objects/object-store.ts'
import type { Random } from '../base/random.ts'
import { Scheduler } from '../base/scheduling/scheduler.ts'
import type { Thread } from '../base/thread.ts'
import type { World } from '../base/world.ts'

type Close = () => unknown

/** A process: whether it still runs, and everything that it has open. */
class Life {
  isKilled = false
  readonly aborting = new AbortController()
  readonly #open = new Set<Close>()
  readonly #underWay = new Set<Promise<unknown>>()
  readonly #watchers = new Set<() => void>()
  #ending: Promise<void> | undefined
  /** The events that wait while the process is frozen. Undefined if it is not. */
  #missed: (() => void)[] | undefined

  get isFrozen(): boolean {
    return this.#missed !== undefined && !this.isKilled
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
    if (this.isKilled) return
    if (this.#missed) this.#missed.push(event)
    else event()
  }

  /** Notes something to close when the process is killed. Returns a function that removes the note. */
  hold(close: Close): () => void {
    this.#open.add(close)
    return () => void this.#open.delete(close)
  }

  /** Like `hold`, but returns the operation with which the broker closes it itself. */
  holdOpen(close: () => Promise<void>): () => Promise<void> {
    const forget = this.hold(close)
    return () => {
      forget()
      return this.wait(close)
    }
  }

  /**
   * Begins an operation of the outside world, unless the process was killed. The returned promise settles
   * only while the process runs.
   */
  wait<T>(begin: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.isKilled) return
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
      if (this.isKilled) return fail()
      this.#watchers.add(fail)
      work.then(resolve, reject).finally(() => this.#watchers.delete(fail))
    })
  }

  /** Ends the process. Resolves when its files are closed, so that another process can open them. */
  kill(): Promise<void> {
    this.#ending ??= this.#end()
    return this.#ending
  }

  async #end(): Promise<void> {
    this.isKilled = true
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

export class KillableWorld extends Life implements World {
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

  constructor(world: World) {
    super()
    const { clock, random, disk, network, http, readDocument, openThread, openBucket, openDns } = world
    this.clock = clockOf(this, clock)
    this.random = random
    this.disk = diskOf(this, disk)
    this.network = networkOf(this, network)
    this.http = {
      serve: (address, options) =>
        this.wait(async () => {
          const handler: HttpHandler = request =>
            new Promise(resolve => this.deliver(() => resolve(options.handler(request))))
          return listenerOf(this, await http.serve(address, { ...options, handler }))
        }),
    }
    this.readDocument = (url, limits) => this.wait(() => readDocument(url, limits))
    this.host = world.host
    this.readAsset = world.readAsset
    this.openThread = openThread && (() => threadOf(this, openThread()))
    this.openBucket = openBucket && ((...args) => storeOf(this, openBucket(...args)))
    this.openDns = openDns && ((...args) => this.wait(async () => dnsOf(this, await openDns(...args))))
  }
}

function clockOf(life: Life, clock: Clock): Clock {
  const loop = { mono: () => clock.mono(), soon: (run: () => void) => clock.soon(() => life.deliver(run)) }
  return {
    ...loop,
    wall: () => clock.wall(),
    get timers() {
      return clock.timers
    },
    after(delayMs, run, tag) {
      if (life.isKilled) return { cancel() {} }
      let isCancelled = false
      const fire = () => {
        forget()
        if (!isCancelled) run()
      }
      const timer = clock.after(delayMs, () => life.deliver(fire), tag)
      const cancel = () => {
        isCancelled = true
        forget()
        timer.cancel()
      }
      const forget = life.hold(cancel)
      return { cancel }
    },
    // Work that waits must stop with its process.
    scheduler: new Scheduler(loop, clock.scheduler),
  }
}

function networkOf(life: Life, network: Network): Network {
  return {
    listen: (address, accept, failed, tls) =>
      life.wait(async () => {
        const listener = await network.listen(
          address,
          connection => eventsOf(life, connection, accept),
          failed,
          tls,
        )
        return listenerOf(life, listener)
      }),
    connect: (address, begin, signal, tls) =>
      life.wait(() => network.connect(address, connection => eventsOf(life, connection, begin), signal, tls)),
    lookUp: host => life.wait(() => network.lookUp(host)),
  }
}

function eventsOf(
  life: Life,
  connection: Connection,
  begin: (connection: Connection) => ConnectionEvents,
): ConnectionEvents {
  const forget = life.hold(() => connection.destroy())
  if (life.isKilled) connection.destroy()
  const events = life.isKilled ? undefined : begin(connection)
  return {
    secured: () => life.deliver(() => events?.secured?.()),
    data(bytes) {
      if (life.isKilled) return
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

function listenerOf(life: Life, listener: Listener): Listener {
  return { address: listener.address, close: life.holdOpen(() => listener.close()) }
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

function diskOf(life: Life, disk: Disk): Disk {
  const offload: Disk['offload'] = (task, input, signal, guard) =>
    life.wait(() => disk.offload!(task, input, AbortSignal.any([signal, life.aborting.signal]), guard))
  return {
    durability: disk.durability,
    get isSyncing() {
      return disk.isSyncing
    },
    absolute: path => disk.absolute(path),
    open: (path, options) => life.wait(async () => fileOf(life, await disk.open(path, options))),
    rename: (from, to) => life.wait(() => disk.rename(from, to)),
    remove: path => life.wait(() => disk.remove(path)),
    removeDirectory: path => life.wait(() => disk.removeDirectory(path)),
    removeEmptyDirectory: path => life.wait(() => disk.removeEmptyDirectory(path)),
    list: path => life.wait(() => disk.list(path)),
    makeDirectory: path => life.wait(() => disk.makeDirectory(path)),
    exists: path => life.wait(() => disk.exists(path)),
    birthTimeOf: path => life.wait(() => disk.birthTimeOf(path)),
    syncDirectory: path => life.wait(() => disk.syncDirectory(path)),
    space: path => life.wait(() => disk.space(path)),
    lock: (path, holder, options) =>
      life.wait(async () => lockOf(life, await disk.lock(path, holder, options))),
    ...(disk.offload && { offload }),
  }
}

function lockOf(life: Life, lock: DirectoryLock): DirectoryLock {
  return { renew: () => life.wait(() => lock.renew()), release: life.holdOpen(() => lock.release()) }
}

function fileOf(life: Life, file: File): File {
  return {
    path: file.path,
    read: (position, into) => life.wait(() => file.read(position, into)),
    // Throws after the end of the node's life, because its files are closed then.
    readNow: (position, into) => file.readNow(position, into),
    preload: (position, bytes) => life.wait(() => file.preload(position, bytes)),
    write: (position, parts) => life.wait(() => file.write(position, parts)),
    writeNow(position, bytes) {
      if (!life.isKilled) file.writeNow(position, bytes)
    },
    sync: () => life.wait(() => file.sync()),
    truncate: size => life.wait(() => file.truncate(size)),
    size: () => life.wait(() => file.size()),
    close: life.holdOpen(() => file.close()),
  }
}
