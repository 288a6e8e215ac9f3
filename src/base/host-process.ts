/** The interface to the resource usage of this process. `base/node/node-host-process` implements it. */

export interface ProcessUsage {
  readonly nodeVersion: string
  /** Start time of the process, in seconds since 1970. */
  readonly startedAtSeconds: number
  readonly userSeconds: number
  readonly systemSeconds: number
  readonly residentBytes: number
  readonly heapUsedBytes: number
  readonly heapTotalBytes: number
  /** Memory of buffers and native modules, which is outside the JavaScript heap. */
  readonly externalBytes: number
  /** Total time in milliseconds that the event loop has spent running code since the process started. */
  readonly loopActiveMs: number
  /**
   * Total time in milliseconds that the event loop has spent waiting for events since the process started.
   */
  readonly loopIdleMs: number
  /**
   * Delay with which timers ran because the event loop was busy. Only timers since the previous call of
   * `usage` are included.
   */
  readonly loopDelay: {
    readonly meanSeconds: number
    readonly p99Seconds: number
    readonly maxSeconds: number
  }
  /**
   * Number of open files. This field and the next three fields are undefined if the operating system does not
   * report these numbers.
   */
  readonly openFiles: number | undefined
  readonly openFilesMax: number | undefined
  readonly diskReadBytes: number | undefined
  readonly diskWrittenBytes: number | undefined
}

export interface HostProcess {
  /** Name of the machine on which the process runs. */
  readonly machineName: string
  /**
   * Largest number of files that the process may have open. Undefined if the operating system does not report
   * it.
   */
  readonly openFilesMax: number | undefined
  /** The size of the JavaScript heap at which the process aborts. */
  readonly heapBytesMax: number
  /** The memory of the container, if it is limited, or else of the machine. */
  readonly memoryBytesMax: number
  /** Returns the IP addresses that the network interfaces of the machine have now. */
  ipAddresses(): string[]
  usage(): ProcessUsage
  /** Returns `loopActiveMs` and `loopIdleMs`. Unlike `usage`, it needs no system call. */
  loopTimes(): { readonly activeMs: number; readonly idleMs: number }
}
