import { committedOffset, findCoordinator } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'

/**
 * Waits until a broker can serve consumer groups. Apache Kafka creates the topic `__consumer_offsets` when it
 * receives the first request for a group. It refuses such requests until it has loaded the partitions of this
 * topic.
 */
export async function warmUp({ host, port, kind }: Endpoint): Promise<void> {
  const connection = await Connection.open(host, port)
  const isReady = async (group: string) =>
    (await findCoordinator(connection, group)) === 0 &&
    ![14, 15, 16].includes(
      (await committedOffset(connection, group, { topic: 'none', partition: 0 })).errorCode,
    )
  for (let group = 0; group < 200; group++)
    await until(`${kind} to serve groups`, () => isReady(`warm-up-${group}`), 60_000)
  connection.close()
}
