import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ConfigResourceCode } from '../metadata/metadata-image.ts'

test('no broker of a cluster gets new replicas in a directory that is cordoned or offline', () =>
  SimulatedCluster.play(
    async cluster => {
      const contextOf = (id: number) => cluster.brokers.get(id)!.context
      const rootsOf = (topic: string) =>
        [1, 2, 3].map(id => contextOf(id).cluster.partitions.find(topic, 0)!.log.root)
      await cluster.createTopic('first', [[1, 2, 3]])
      expect(rootsOf('first')).toEqual(['/data/b', '/data/b', '/data/b'])

      const controller = contextOf(1).cluster.controllerId
      const change = new Map([['cordoned.log.dirs', '']])
      await contextOf(controller).cluster.admin.alterConfigs(
        ConfigResourceCode.BROKER,
        '',
        () => change,
        false,
      )
      for (const id of [1, 2, 3]) {
        const failed = contextOf(id).directories.find(({ root }) => root === '/data/b')!
        if (id !== controller) failed.journal.fail(new Error('the disk is gone'))
      }
      await cluster.pause(1_000)
      await cluster.createTopic('second', [[1, 2, 3]])
      const expected = [1, 2, 3].map(() => '/data/a')
      expect(rootsOf('second')).toEqual(expected)
    },
    { 'log.dirs': '/data/a,/data/b', 'cordoned.log.dirs': '/data/a' },
  ))
