import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { post } from '../../../test/support/store-calls.ts'
import { loadConfig } from '../settings/load.ts'
import { membersOf } from './store-members.ts'

const broker = (port: number) => ({
  listeners: [
    { name: 'PLAINTEXT', host: 'a', port: 9092 },
    { name: 'etcd', host: '::1', port },
  ],
})
const addressOf = (nodeId: number) => ({ host: `10.0.0.${nodeId}`, port: 2380 })
const configOf = (settings: Record<string, string>) =>
  loadConfig({ flags: Object.entries(settings).map(([name, text]) => ({ name, text, flag: '--set' })) })

test('the members have their names, and the URLs for clients and for the other members', () => {
  const settings = {
    'loggerhead.kv.member.names': 'm1,m2',
    'node.id': '1',
    'controller.quorum.voters': '1@10.0.0.1:2380,2@10.0.0.2:2380',
    'controller.listener.names': 'CONTROLLER',
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:2380',
    'loggerhead.cluster.secret': 'x',
  }
  const config = configOf(settings)
  const brokers = new Map([2, 1].map(id => [id, broker(id)]))
  expect(membersOf(brokers, config, addressOf)).toEqual([
    { id: 1, name: 'm1', peerUrls: ['http://10.0.0.1:2380'], clientUrls: ['http://[::1]:1'] },
    { id: 2, name: 'm2', peerUrls: ['http://10.0.0.2:2380'], clientUrls: ['http://[::1]:2'] },
  ])
  const map = { 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL' }
  expect(membersOf(brokers, configOf({ ...settings, ...map }), addressOf)).toMatchObject([
    { peerUrls: ['https://10.0.0.1:2380'] },
    { peerUrls: ['https://10.0.0.2:2380'] },
  ])
})

test('a broker without a name is called by its id, and one that is alone has the peer URL of a lone etcd', () => {
  expect(membersOf(new Map([[7, broker(1)]]), configOf({}), addressOf)).toMatchObject([
    { name: 'broker-7', peerUrls: ['http://localhost:2380'] },
  ])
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
