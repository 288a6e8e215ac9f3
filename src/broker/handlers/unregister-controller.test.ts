import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { UnregisterController } from '../../protocol/messages/unregister-controller.ts'

test('a controller that is unregistered loses its vote, unless it is the active one', () =>
  SimulatedCluster.play(async cluster => {
    const { cluster: node } = cluster.brokers.get(1)!.context
    const other = [2, 3].find(id => id !== node.controllerId)!
    const unregister = async (controllerId: number) =>
      (await cluster.ask(1, UnregisterController, { controllerId })).errorCode
    const voters = () => node.metadataReplicas.filter(({ isVoter }) => isVoter).map(({ nodeId }) => nodeId)
    await cluster.until(() => voters().length === 3)
    expect(await unregister(node.controllerId)).toBe(ErrorCode.INVALID_REQUEST)
    expect(await unregister(9)).toBe(ErrorCode.CONTROLLER_ID_NOT_REGISTERED)

    expect(await unregister(other)).toBe(ErrorCode.NONE)
    await cluster.until(() => !voters().includes(other))
    expect(voters()).toHaveLength(2)
    expect(await unregister(other)).toBe(ErrorCode.NONE)
  }))
