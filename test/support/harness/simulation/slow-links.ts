/** Gives simulated hosts slow links to the other hosts of their cluster. The links of clients stay fast. */
import { Bottleneck, type LinkSpeed } from '../../../../src/base/memory/bottleneck.ts'
import type { Simulation } from './simulation.ts'

/** The slowest link that a cluster is made for: 5 Mbit/s, and 150 ms in each direction. */
export const SLOW_LINK: LinkSpeed = { bytesPerSecond: 625_000, delayMs: 150 }
/** A link that the few records of a simulated run can fill, so that frames wait and overtake each other. */
export const NARROW_LINK: LinkSpeed = { bytesPerSecond: 60_000, delayMs: 150 }

/** The two directions of a host's link. All its connections with other hosts share them. */
export interface SlowLink {
  readonly up: Bottleneck
  readonly down: Bottleneck
  /** Makes the link fast again. */
  heal(): void
}

/** Makes the link between a host and some others slow. It replaces any slow link that they had before. */
export function slowDown(
  { network, schedule }: Simulation,
  host: string,
  others: readonly string[],
  speed = SLOW_LINK,
): SlowLink {
  const [up, down] = [new Bottleneck(speed, () => schedule.now), new Bottleneck(speed, () => schedule.now)]
  const throttle = (outgoing?: Bottleneck, incoming?: Bottleneck) => {
    for (const other of others) {
      network.throttle(host, other, outgoing)
      network.throttle(other, host, incoming)
    }
  }
  throttle(up, down)
  return { up, down, heal: () => throttle() }
}
