/**
 * Drives the replicas of one group by the commands of a transcript.
 *
 *     nodes 1 2 3 [learners=4]     creates a group with these voters
 *     elect 1                      all lose their leader, replica 1 campaigns, and everything is delivered
 *     campaign 1 | lose 1 2        replica 1 campaigns; replicas 1 and 2 lose sight of their leader
 *     write 1 a b                  the leader appends records and sends them
 *     settle                       delivers messages and syncs disks until nothing is left to do
 *     deliver                      delivers the messages that are under way now, and no answers
 *     deliver 5                    the same, but a follower that lags gets only the records below offset 5
 *     cut 1 2 | heal               messages from 1 to 2 are lost; no longer
 *     slow 2 | sync 2              the disk of 2 waits for `sync`; `sync 2` also ends that
 *     flush 2 | flushed 2          a sync of 2 begins, which contains nothing that comes later; it ends
 *     votes 2                      the disk of 2 stores its vote, but no more records
 *     fail 2                       a write of 2 fails, and its log loses the records that are not durable
 *     crash 2                      replica 2 starts again with what its disk holds
 *     voters 1 1 2 3 4             replica 1 learns the next version of the voters: 1, 2, 3 and 4
 *     transfer 1 2                 replica 1 hands leadership to 2
 *     rewind 1 2 5                 as after a late answer, replica 1 sends 2 an empty append at offset 5
 *     delete 1 5                   replica 1 deletes the records below offset 5
 *     beat 1 | read 1              a heartbeat round; a read that waits for the next one
 *     resign 1                     replica 1 resigns, as its broker demands once it has lost the majority
 *
 * Messages are printed as they are delivered or lost, and replicas when they have changed.
 */
import type { ReplicaId, Voters } from '../../../src/cluster/raft/voters.ts'
import { type Packet, Replica } from '../fakes/raft-replica.ts'

export class RaftScript {
  readonly #replicas = new Map<ReplicaId, Replica>()
  readonly #cuts = new Set<string>()
  readonly #slow = new Set<ReplicaId>()
  readonly #shown = new Map<ReplicaId, string>()
  readonly #reads: { id: ReplicaId; round: number }[] = []
  #round = 0

  run(command: string): string[] {
    const [verb = '', ...words] = command.split(' ')
    const act = this.#verbs[verb]
    if (!act) throw new Error(`unknown command: ${command}`)
    const lines = act(words)
    return [...lines, ...this.#changed()]
  }

  readonly #verbs: Record<string, (words: string[]) => string[]> = {
    nodes: words => {
      const members = words.filter(word => !word.includes('='))
      const learners = words
        .filter(word => word.startsWith('learners='))
        .flatMap(word => word.slice(9).split(','))
      this.#create([...members, ...learners], { version: 0, members, learners })
      return []
    },
    elect: ([id]) => {
      for (const { group } of this.#replicas.values()) group.loseLeader()
      this.#replica(id).carryOut(this.#replica(id).group.campaign())
      this.#settle()
      return []
    },
    campaign: ([id]) => {
      this.#replica(id).carryOut(this.#replica(id).group.campaign())
      return []
    },
    lose: ids => {
      for (const id of ids) this.#replica(id).group.loseLeader()
      return []
    },
    write: ([id, ...values]) => {
      const leader = this.#replica(id)
      for (const value of values) leader.log.append({ term: leader.group.term, value })
      leader.carryOut(leader.group.appended())
      return []
    },
    settle: () => this.#settle(),
    deliver: ([endOffset]) => this.#deliver(Number(endOffset ?? Infinity)),
    cut: ([from, to]) => {
      this.#cuts.add(`${from} ${to}`)
      return []
    },
    heal: () => {
      this.#cuts.clear()
      for (const leader of this.#replicas.values()) {
        for (const id of this.#replicas.keys()) leader.carryOut(leader.group.reconnected(id))
      }
      return []
    },
    slow: ([id]) => {
      this.#slow.add(id!)
      return []
    },
    sync: ([id]) => {
      this.#slow.delete(id!)
      this.#sync(this.#replica(id))
      return []
    },
    flush: ([id]) => {
      this.#slow.add(id!)
      this.#replica(id).beginSync()
      return []
    },
    flushed: ([id]) => {
      this.#replica(id).endSync()
      return []
    },
    votes: ([id]) => {
      this.#replica(id).beginSync(true)
      this.#replica(id).endSync()
      return []
    },
    fail: ([id]) => {
      this.#replica(id).failWrite()
      return []
    },
    crash: ([id]) => {
      this.#replica(id).restart(this.#replica(id).disk!)
      return []
    },
    voters: ([id, ...members]) => {
      const replica = this.#replica(id)
      const voters = { version: replica.group.voters.version + 1, members, learners: [] }
      this.#create(
        members.filter(member => !this.#replicas.has(member)),
        voters,
      )
      const isReady = replica.group.isReadyForNextVoters
      replica.carryOut(replica.group.changeVoters(voters))
      return isReady ? [] : [`${id}: was not ready for the next version of the voters`]
    },
    transfer: ([from, to]) => {
      this.#replica(from).carryOut(this.#replica(from).group.transferTo(to!))
      return []
    },
    rewind: ([from, to, offset]) => {
      const leader = this.#replica(from)
      Object.assign(leader.group.followers.get(to!)!, { nextOffset: Number(offset) })
      leader.carryOut(leader.group.appendTo(to!, Number(offset)))
      return []
    },
    delete: ([id, offset]) => {
      this.#replica(id).log.deleteBelow(Number(offset))
      return []
    },
    read: ([id]) => {
      this.#reads.push({ id: id!, round: this.#round })
      return []
    },
    resign: ([id]) => {
      this.#replica(id).carryOut(this.#replica(id).group.resign())
      return []
    },
    beat: ([id]) => this.#beat(this.#replica(id)),
  }

  #create(ids: readonly ReplicaId[], voters: Voters): void {
    for (const id of ids) {
      const replica = new Replica(id, voters)
      this.#replicas.set(id, replica)
      this.#sync(replica)
    }
  }

  #replica(id: ReplicaId | undefined): Replica {
    const replica = this.#replicas.get(id!)
    if (!replica) throw new Error(`there is no replica ${id}`)
    return replica
  }

  #sync(replica: Replica): void {
    if (this.#slow.has(replica.id)) return
    replica.beginSync()
    replica.endSync()
  }

  #settle(): string[] {
    const lines: string[] = []
    // A vote and the line of the term it begins need one sync each, and with one voter there is no message
    // between.
    for (let quietRounds = 0; quietRounds < 3;) {
      for (const replica of this.#replicas.values()) this.#sync(replica)
      const delivered = this.#deliver()
      lines.push(...delivered)
      quietRounds = delivered.length === 0 ? quietRounds + 1 : 0
    }
    return lines
  }

  #deliver(endOffset = Infinity): string[] {
    const packets: Packet[] = []
    for (const replica of this.#replicas.values()) {
      for (const id of replica.lagging.splice(0)) {
        replica.carryOut(replica.group.appendTo(id, Math.min(endOffset, replica.log.endOffset)))
      }
      packets.push(...replica.outbox.splice(0))
    }
    return packets.map(packet => {
      const { from, to } = packet.message
      const isLost = this.#cuts.has(`${from} ${to}`) || !this.#replicas.has(to)
      if (!isLost) this.#replica(to).receive(packet)
      return `${from} → ${to}: ${describe(packet)}${isLost ? ' (lost)' : ''}`
    })
  }

  /**
   * Sends a heartbeat round, which every replica answers that the leader reaches and that knows no newer
   * term.
   */
  #beat(leader: Replica): string[] {
    const { id, group } = leader
    this.#round++
    for (const [other, { group: follower }] of this.#replicas) {
      const isCut = this.#cuts.has(`${id} ${other}`) || this.#cuts.has(`${other} ${id}`)
      if (other !== id && !isCut && follower.term <= group.term) group.heard(other, this.#round)
    }
    const waiting = this.#reads.splice(0)
    return waiting.map(read => {
      const isServed = read.id === id && group.isServing && group.majorityRound > read.round
      if (!isServed) this.#reads.push(read)
      return `${read.id}: the read ${isServed ? `sees ${group.committedEnd} records` : 'waits'}`
    })
  }

  #changed(): string[] {
    const lines: string[] = []
    for (const [id, replica] of this.#replicas) {
      const text = describeReplica(replica)
      if (this.#shown.get(id) !== text) lines.push(`${id}: ${text}`)
      this.#shown.set(id, text)
    }
    return lines
  }
}

function describeReplica({ group, log }: Replica): string {
  const role = group.isServing ? 'leader' : group.isLeader ? 'leader, not serving yet' : 'follower'
  const records = log.records.map(record => (record ? `${record.value}/${record.term}` : '-'))
  const committed = Math.max(group.committedEnd, 0)
  const text = [...records.slice(0, committed), '|', ...records.slice(committed)].join(' ')
  return `${role}, term ${group.term}, log ${text}`
}

/** Describes a message. A record is shown as value/term, a place as offset/term. */
function describe({ message, records }: Packet): string {
  const { term } = message
  switch (message.type) {
    case 'vote request': {
      const { isPreVote, newestTerm, endOffset } = message
      return `${isPreVote ? 'would you vote' : 'vote'} for me in term ${term}? My log ends at ${endOffset}/${newestTerm}`
    }
    case 'vote response':
      return message.isGranted ? `yes, in term ${term}` : `no, I am in term ${term}`
    case 'append request': {
      const values = records.map(record => `${record!.value}/${record!.term}`).join(' ') || 'nothing'
      const place = `${message.previousOffset}/${message.previousTerm}`
      return `${message.isBase ? 'begin' : 'append'} ${values} at ${place}, committed ${message.committedEnd}`
    }
    case 'append response':
      return message.isMatch ? `I hold ${message.endOffset}` : `no match, try ${message.endOffset}`
    default:
      return 'take over'
  }
}
