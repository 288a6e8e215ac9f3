import { expect, test } from 'vitest'
import { post } from '../../../test/support/clients/store-calls.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'

test('the members have their names, and the URLs for clients and for the other members', () =>
  SimulatedCluster.play(
    async cluster => {
      expect((await post(cluster.portOf(1), 'cluster/member/list', {})).members).toMatchObject([
        { name: 'm1', peerURLs: ['http://broker-1:9093'], clientURLs: ['http://broker-1:2379'] },
        { name: 'm2', peerURLs: ['http://broker-2:9093'], clientURLs: ['https://[::1]:2'] },
        { name: 'broker-3', peerURLs: ['http://broker-3:9093'], clientURLs: ['http://broker-3:2379'] },
      ])
    },
    nodeId => ({
      'loggerhead.kv.member.names': 'm1,m2',
      'loggerhead.kv.advertised.listeners': nodeId === 2 ? 'https://[::1]:2' : '',
    }),
  ))

test('a broker that is alone has the peer URL of a lone etcd', async () => {
  const { port } = await StoreBroker.start({ 'node.id': 7 })
  const { members } = await post(port, 'cluster/member/list', {})
  expect(members).toMatchObject([{ name: 'broker-7', peerURLs: ['http://localhost:2380'] }])
})

test('node 0 is a member like the others, and members that only know addresses have peer URLs', () =>
  SimulatedCluster.play(
    async cluster => {
      const ask = (host: number, path: string, message = {}) => post(cluster.portOf(host), path, message)
      await ask(1, 'kv/put', { key: 'YQ==' })
      const ids = ['2147483648', '1', '2']
      expect((await ask(2, 'cluster/member/list')).members).toMatchObject(
        ids.map((ID, index) => ({
          ID,
          name: `broker-${index}`,
          peerURLs: [`http://broker-${index + 1}:9093`],
        })),
      )
      for (const targetID of ['1', ids[0]]) {
        const { leader } = await ask(2, 'maintenance/status')
        expect(await ask(ids.indexOf(leader) + 1, 'maintenance/transfer-leadership', { targetID })).toEqual(
          {},
        )
        await cluster.pause(200)
      }
      const status = await ask(1, 'maintenance/status')
      expect(status).toMatchObject({ header: { member_id: ids[0] }, leader: ids[0] })
      expect(status.errors).toBeUndefined()
      expect(await cluster.brokers.get(1)!.metrics()).toContain('etcd_server_has_leader 1')
    },
    host => ({
      'node.id': host - 1,
      'controller.quorum.voters': '',
      'controller.quorum.bootstrap.servers': 'broker-1:9093,broker-2:9093,broker-3:9093',
    }),
  ))
