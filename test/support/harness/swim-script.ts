/**
 * Drives the members of a cluster by the commands of a transcript. A period is one second.
 *
 *     members 4               creates the members 1 to 4, which know each other
 *     wait 1500               lets this number of milliseconds pass
 *     trace 1 3 | trace       prints the messages of the probes of 1 for 3 from now on; no longer
 *     hang 3 | wake 3         3 does nothing, and messages to it are lost; it goes on
 *     slow 3 2000 | slow 3    3 runs only every 2,000 ms; no longer
 *     cut 1 3 | heal          messages between 1 and 3 are lost; all links work again
 *     unlink 1 3 [refused]    1 notices that its link to 3 is lost, or even refused
 *     start 3 7               3 is a new process with incarnation 7, and greets the others
 *     leave 3                 3 announces its stop
 *     load 3 500              3 measures 500 bytes a second
 *     show 1                  prints what 1 knows
 *
 * Each change in the view of a member is printed with its time in seconds. `3#2` is member 3 in incarnation
 * 2.
 */
import type { Swim } from '../../../src/cluster/gossip/swim.ts'
import { type Packet, SwimNetwork } from '../fakes/swim-network.ts'

export class SwimScript {
  #network = new SwimNetwork(0, 1)
  #traced: readonly number[] = []
  #lines: string[] = []

  run(command: string): string[] {
    const [verb = '', ...words] = command.split(' ')
    const act = this.#verbs[verb]
    if (!act) throw new Error(`unknown command: ${command}`)
    this.#lines = []
    act(words.map(Number) as [number, number], words)
    return this.#lines
  }

  readonly #verbs: Record<string, (numbers: [number, number], words: string[]) => unknown> = {
    members: ([size]) => {
      const network = new SwimNetwork(size, 1)
      network.onMessage = (packet, isLost) => this.#trace(packet, isLost)
      network.onChange = (id, other) => this.#print(`${id}: ${describe(network.members.get(id)!, other)}`)
      this.#network = network
    },
    wait: ([ms]) => this.#network.run(ms),
    trace: ids => {
      this.#traced = ids
    },
    hang: ([id]) => this.#network.hung.add(id),
    wake: ([id]) => this.#network.hung.delete(id),
    slow: ([id, ms]) => (ms ? this.#network.turnMs.set(id, ms) : this.#network.turnMs.delete(id)),
    cut: ([one, other]) => this.#network.cuts.add(`${one} ${other}`).add(`${other} ${one}`),
    heal: () => {
      this.#network.cuts.clear()
      this.#link([...this.#network.downLinks].map(link => link.split(' ').map(Number)))
    },
    unlink: ([id, other], words) => {
      this.#network.downLinks.add(`${id} ${other}`)
      this.#network.step(id, (member, now) => member.unlinked(other, words.includes('refused'), now))
    },
    start: ([id, incarnation]) => {
      const others = [...this.#network.members.keys()].filter(other => other !== id)
      this.#network.start(id, incarnation)
      this.#link([...others.map(other => [id, other]), ...others.map(other => [other, id])])
    },
    leave: ([id]) => {
      const others = [...this.#network.members.keys()].filter(other => other !== id)
      this.#network.step(id, (member, now) => member.leave(others, now))
    },
    load: ([id, bytesPerSecond]) =>
      this.#network.members.get(id)!.setLoad({ bytesPerSecond, freeBytes: 0, totalBytes: 0, busyShare: 0 }),
    show: ([id]) => {
      const member = this.#network.members.get(id)!
      const all = Array.from(this.#network.members.keys(), other => describe(member, other))
      this.#print(`${id} knows ${all.join(', ')}; its period is ${member.stretch} s`)
    },
  }

  #link(links: readonly (readonly number[])[]): void {
    for (const [id, other] of links) {
      this.#network.downLinks.delete(`${id} ${other}`)
      this.#network.step(id!, (member, now) => member.linked(other!, now))
    }
  }

  #trace({ from, to, message: { type, probe } }: Packet, isLost: boolean): void {
    const [prober, target] = this.#traced
    if (probe.prober === prober && probe.target === target)
      this.#print(`${from} → ${to}: ${type}${isLost ? ' (lost)' : ''}`)
  }

  #print(text: string): void {
    this.#lines.push(`${(this.#network.now / 1_000).toFixed(2).padStart(6)}  ${text}`)
  }
}

function describe(member: Swim, nodeId: number): string {
  const report = member.find(nodeId)
  if (!report) return `nothing of ${nodeId}`
  const { incarnation, status, accuser, load } = report
  const cause = member.answers(nodeId) ? ` (says ${accuser})` : ' (own probe)'
  return `${nodeId}#${incarnation} ${status}${status === 'suspect' ? cause : ''}${load ? ` at ${load.bytesPerSecond} B/s` : ''}`
}
