/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { createTopic, move, openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { append, mix, newDisk, textIn, valuesOf } from '../../../test/support/fixtures/restored-metadata.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'

const HISTORIES = casesByEffort({ quick: 2, ci: 40, long: 1_000 })

/**
 * Creates, deletes, writes and moves two topics. Crashes come in between, and after some of them, the
 * metadata is restored from a copy of any earlier moment, or of a later one. No acknowledged record in /b may
 * disappear, unless its topic was deleted or moved away.
 */
async function live(seed: number): Promise<void> {
  const random = new SeededRandom(seed)
  let ids = (seed % 1_000_000) * 1_000
  let node = await openOneNode(newDisk(), { seed: ++ids })
  const copies = [node.disk.afterCrash()]
  /** Values that must be in /b, by topic id. */
  const expected = new Map<string, Set<string>>()
  const removed = new Set<string>()
  let isDead = false

  async function change(name: string, value: string): Promise<void> {
    const { cluster } = node
    const topic = cluster.metadata.findTopic(name)
    if (!topic) return void (await createTopic(node, name))
    const { topicId } = topic
    const { log } = cluster.partitions.require(name, 0)
    // Metadata from before a deletion lists the topic again, but its records are gone.
    if (log.damage) expect(removed, `seed ${seed}`).toContain(topicId)
    const choice = log.damage ? 0 : random.below(8)
    if (choice === 0) {
      removed.add(topicId)
      await cluster.admin.deleteTopic(topic)
    } else if (choice <= 2) {
      const to = log.root === '/a' ? '/b' : '/a'
      if (to === '/a') removed.add(topicId)
      await move(node, name, to)
      if (!isDead && to === '/b') expected.set(topicId, new Set(await valuesOf(node, name)))
    } else {
      await append(node, name, value)
      if (log.root === '/b') expected.set(topicId, (expected.get(topicId) ?? new Set()).add(value))
    }
  }

  for (let run = 0; run < 7; run++) {
    const { disk } = node
    const last = disk.changes + 1 + random.below(200)
    isDead = false
    disk.beforeChange = ({ number }) => {
      if (number < last) return
      isDead = true
      disk.powerOff()
    }
    for (let step = 0; step < 10 && !isDead; step++) {
      await change(random.below(2) ? 'x' : 'y', `${run}/${step}.`).catch(error => {
        if (!isDead) throw error
      })
      if (!isDead && random.below(5) === 0) copies.push(disk.afterCrash())
    }
    disk.beforeChange = undefined
    const left = disk.crash(random.below(2) ? {} : { keep: 'random', random })
    copies.push(left.afterCrash())
    const metadata = random.below(2) ? copies[random.below(copies.length)]! : left
    node = await openOneNode(await mix(metadata, left), { seed: ++ids })
    node = await openOneNode(node.disk.crash(), { seed: ++ids })
    const text = (await textIn(node.disk, 'x-')) + (await textIn(node.disk, 'y-'))
    for (const [topicId, values] of expected) {
      const lost = removed.has(topicId) ? [] : [...values].filter(value => !text.includes(value))
      expect(lost, `seed ${seed}, run ${run}`).toEqual([])
    }
  }
}

test(`in ${HISTORIES} random histories, restored metadata removes no record`, () =>
  forEachSeed(HISTORIES, live))
