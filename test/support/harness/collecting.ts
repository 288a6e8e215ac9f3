/** Lets a test measure the memory that a broker in another process really needs. */
import { sleep } from './process.ts'

const collector = new URL('collect-on-signal.ts', import.meta.url).href
/** The time to wait after a garbage collection, because V8 frees buffers a little later. */
const COLLECTING_MS = 300

export const collectingEnvironment = {
  // A warning would be no line of the broker's log.
  NODE_OPTIONS: `--expose-gc --disable-warning=ExperimentalWarning --import=${collector}`,
  // Without these, glibc would keep large buffers that the broker has freed.
  MALLOC_MMAP_THRESHOLD_: '131072',
  MALLOC_TRIM_THRESHOLD_: '131072',
}

/** Makes a process with that environment collect garbage, and return unused memory to the system. */
export async function collectGarbageOf(pid: number): Promise<void> {
  process.kill(pid, 'SIGUSR2')
  await sleep(COLLECTING_MS)
}
