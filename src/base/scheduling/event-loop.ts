/** Describes the event loop that a `Scheduler` divides. Tests and the simulation bring their own. */

/** The part of a `Clock` that scheduling is built on. */
export interface EventLoop {
  mono(): number
  /** Tasks run in the order of the calls. */
  soon(run: () => void): void
  /** Undefined if the loop does not compete for a core, or cannot sleep briefly enough. */
  readonly core?: SharedCore | undefined
}

/** The ways in which a thread leaves its core to others. */
export interface SharedCore {
  /** Lets the operating system run the threads that wait for this core. */
  offer(): void
  /** Calls `resume` after a time in which the event loop only serves its other work. */
  rest(ms: number, resume: () => void): void
}
