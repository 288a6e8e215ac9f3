/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../support/fixtures/simulated-cluster.ts'
import { guestbook } from '../definition.ts'
import { badge } from './definition.ts'

const basic = (user: string) => ({ authorization: `Basic ${btoa(`${user}:secret`)}` })

/** Plays a story after Alice has written two entries. Broker 3 keeps the guestbook's port closed. */
const play = (story: (badgeOf: (user: string, nodeId: number) => Promise<string>) => Promise<void>) =>
  SimulatedCluster.playWith(
    [guestbook, badge],
    async cluster => {
      await cluster.createTopic('guestbook', [[1, 2, 3]])
      for (const entry of ['hello', 'again'])
        await cluster.portOf(1, 8400).fetch('POST /entries', entry, basic('alice'))
      await story(async (user, nodeId) => {
        const { status, body } = await cluster.portOf(nodeId, 8500).fetch('GET /', '', basic(user))
        return `${status} ${body}`
      })
    },
    nodeId => {
      const host = `broker-${nodeId}`
      return {
        listeners: `PLAINTEXT://${host}:9092,SASL_PLAINTEXT://${host}:9094,CONTROLLER://${host}:9093`,
        'loggerhead.users': 'alice:secret,bob:secret',
        'loggerhead.guestbook.listeners': nodeId === 3 ? '' : `http://${host}:8400`,
        'loggerhead.badge.listeners': `http://${host}:8500`,
      }
    },
  )

test('a service uses the contract of another in the name of its caller', () =>
  play(async badgeOf => {
    expect([await badgeOf('alice', 2), await badgeOf('bob', 2)]).toEqual(['200 alice **', '200 bob '])
  }))

test("a caller who cannot reach a service's port gets nothing through its contract", () =>
  play(async badgeOf => {
    expect(await badgeOf('alice', 3)).toMatch(
      /^403 .*PORT_NOT_REACHABLE.*the guestbook is disabled on this broker/,
    )
  }))
