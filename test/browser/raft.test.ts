import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { expectAccessible, expectFitsPhone, HOSTILE_NAMES, test } from './fixture.ts'

const recordsOf = (length: number) => Array.from({ length }, () => ({ value: 'order' }))
const laneOf = (page: Page, nodeId: number) => page.getByRole('listitem', { name: `Broker ${nodeId}` })

test('a visitor sees the election after a leader was killed, and then that no majority is left', async ({
  site,
}) => {
  const cluster = await site.cluster({ topics: ['orders'] })
  await cluster.produce('orders', recordsOf(3))
  const first = cluster.leaderOf('orders', 0)!
  const [other, watched] = [1, 2, 3].filter(id => id !== first) as [number, number]
  const page = await site.open(cluster.node(watched), 'raft')
  await page.getByRole('heading', { name: 'orders, partition 0' }).waitFor()
  await page.getByText(`Broker ${first} is the leader in term`).waitFor()
  await laneOf(page, watched).getByText('committed 3').waitFor()

  await cluster.kill(first)
  const election = page.getByRole('row', { name: `The leader, broker ${first}, became unreachable.` })
  await election.waitFor()
  await cluster.produce('orders', recordsOf(2))
  const { leader: leaderId, leaderEpoch } = (await site.client(cluster.node(watched)).requireTopic('orders'))
    .partitions[0]!
  await page.getByText(`Broker ${leaderId} is the leader in term ${leaderEpoch}.`).waitFor()
  await election.getByRole('cell', { name: `Broker ${leaderId}`, exact: true }).waitFor()
  await laneOf(page, first).getByText('2 offsets behind').waitFor()
  await laneOf(page, watched).getByText('committed 5').waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  await cluster.kill(other)
  const late = await site.open(cluster.node(watched), 'raft?topic=orders&partition=0')
  await late.getByText('This broker cannot reach a majority').waitFor()
  await laneOf(late, watched).getByText('committed 5').waitFor()
  await laneOf(late, other).getByText('unreachable').waitFor()
  await late.getByRole('row', { name: 'Metadata log no leader' }).waitFor()
})

test('on a single broker, a user with few rights sees only its own topics', async ({ site }) => {
  const [own, ...others] = HOSTILE_NAMES
  const broker = await site.broker({ topics: [own, ...others], users: { ann: [`READ TOPIC ${own}`] } })
  const page = await site.open(broker, 'raft', { user: 'ann' })
  await page.getByText('It is the only voter').waitFor()
  const links = page.getByRole('table', { name: 'Partitions' }).getByRole('link')
  expect(await links.allTextContents()).toEqual([`${own}-0`])
  await page.goto(`${broker.consoleUrl}/#/raft?topic=${others[0]}&partition=0`)
  await page.getByText('Access denied').waitFor()
})
