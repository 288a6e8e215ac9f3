/** Replaces the replicas of partitions at random, and checks the rules for each step. */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { isReassigning, nodesOf, replicasOf } from '../metadata/metadata-image.ts'
import { newPartition, type PartitionImage, type ReplicaImage } from '../metadata/metadata-records.ts'
import { replicaIdOf } from '../replica/replica-id.ts'
import {
  mustTransferLeadership,
  nextReassignmentStep,
  type ReassignmentProgress,
  reassign,
  replaceLost,
} from './reassignment.ts'

const BROKERS = [1, 2, 3, 4, 5]
const RUNS = 100
const STEPS_MAX = 30

/** The brokers' log directories. A broker that has lost its disk has another one. */
class Directories {
  readonly #disks = new Map(BROKERS.map(id => [id, 0]))

  readonly on = (nodeId: number) => `${nodeId}/${this.#disks.get(nodeId)}`
  readonly isLost = ({ nodeId, directoryId }: ReplicaImage) => directoryId !== this.on(nodeId)

  lose(nodeId: number): void {
    this.#disks.set(nodeId, this.#disks.get(nodeId)! + 1)
  }
}

const namesOf = ({ voters }: PartitionImage) => voters.map(replicaIdOf)

function checkStep(before: PartitionImage, after: PartitionImage, { isLost }: Directories): void {
  const [old, next] = [namesOf(before), namesOf(after)]
  const removed = old.filter(name => !next.includes(name))
  const added = next.filter(name => !old.includes(name))
  expect(removed.length + added.length).toBeLessThanOrEqual(1)
  if (old.join() !== next.join()) expect(after.votersVersion).toBeGreaterThan(before.votersVersion)
  const [gone] = before.voters.filter(one => removed.includes(replicaIdOf(one)))
  if (!gone || isLost(gone)) return
  // Its copy is still there, and all new replicas vote already.
  expect(replicasOf(after)).toContainEqual(gone)
  expect(after.voters.map(({ nodeId }) => nodeId)).toEqual(expect.arrayContaining([...after.wanted]))
}

test('replicas are replaced one by one, and none too early', () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const random = new SeededRandom(seed)
    const choose = () => {
      const chosen = BROKERS.filter(() => random.below(2) === 0)
      return chosen.length > 0 ? chosen : [1 + random.below(BROKERS.length)]
    }
    const directories = new Directories()
    const directoryOn = directories.on
    const first = choose().map(nodeId => ({ nodeId, directoryId: directoryOn(nodeId) }))
    let image = newPartition(first)
    const names = new Map(image.voters.map(one => [replicaIdOf(one), one.directoryId]))
    const wanted = choose()
    image = reassign(image, wanted, directoryOn)
    // With only two voters, nobody could lead after one is lost.
    if (image.voters.length > 2 && random.below(2) === 0) directories.lose(image.voters[0]!.nodeId)
    for (let step = 0; isReassigning(image) || image.voters.some(directories.isLost); step++) {
      expect(step).toBeLessThan(STEPS_MAX)
      image = replaceLost(image)
      const healthy = image.voters.filter(one => !directories.isLost(one))
      const leaderId = (healthy.find(({ nodeId }) => wanted.includes(nodeId)) ?? healthy[0]!).nodeId
      expect(mustTransferLeadership(image, leaderId)).toBe(false)
      const caughtUp = BROKERS.filter(() => random.below(2) === 0)
      const next = nextReassignmentStep(image, {
        leaderId,
        caughtUp,
        isLost: directories.isLost,
        directoryOn,
      })
      if (!next) continue
      checkStep(image, next, directories)
      image = next
      // A replica on a new disk must not have the name of the one that was lost.
      for (const one of [...image.voters, ...image.learners]) {
        expect(names.get(replicaIdOf(one)) ?? one.directoryId).toBe(one.directoryId)
        names.set(replicaIdOf(one), one.directoryId)
      }
    }
    expect(nodesOf(image)).toEqual(wanted)
  }
})

test('damaged replicas are replaced one after another, and only while the others are in sync', () => {
  const { on: directoryOn } = new Directories()
  const first = newPartition([1, 2, 3].map(nodeId => ({ nodeId, directoryId: directoryOn(nodeId) })))
  const isDamaged = ({ nodeId, joinedVersion }: ReplicaImage) => nodeId !== 3 && joinedVersion === 0
  const step = (image: PartitionImage, leaderId: number, caughtUp: number[]) =>
    nextReassignmentStep(image, { leaderId, caughtUp, isLost: () => false, isDamaged, directoryOn })
  const begun = replaceLost(first)
  expect(step(begun, 1, [1, 2])).toBeNull()
  const withoutTwo = step(begun, 1, [1, 2, 3])!
  expect(namesOf(withoutTwo)).toEqual(['1.0', '3.0'])
  expect(step(withoutTwo, 3, [1, 3])).toBeNull()
  const refilled = step(withoutTwo, 3, [1, 2, 3])!
  expect(step(refilled, 1, [1, 2, 3])).toBeNull() // the leader has to hand over first
  expect(namesOf(step(refilled, 3, [1, 2, 3])!)).toEqual(['3.0', '2.2'])
})

test('until the log is verified, only a voter that is lost may leave', () => {
  const { on: directoryOn } = new Directories()
  const first = newPartition([1, 2, 3].map(nodeId => ({ nodeId, directoryId: directoryOn(nodeId) })))
  const step = (facts: Partial<ReassignmentProgress>) =>
    nextReassignmentStep(reassign(first, [1], directoryOn), {
      leaderId: 1,
      caughtUp: [1, 2],
      isUnverified: true,
      isLost: () => false,
      directoryOn,
      ...facts,
    })
  expect(step({})).toBeNull()
  expect(step({ isDamaged: ({ nodeId }) => nodeId === 3 })).toBeNull()
  expect(namesOf(step({ isLost: ({ nodeId }) => nodeId === 3 })!)).toEqual(['1.0', '2.0'])
  expect(namesOf(step({ isUnverified: false })!)).toEqual(['1.0', '2.0'])
})
