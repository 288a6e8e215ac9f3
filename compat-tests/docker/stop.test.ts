/** Tests how a container stops, and that all acknowledged records are still there after the next start. */
import { expect, test } from 'vitest'
import { freePort, until } from '../../test/support/harness/process.ts'
import { connectClient, createTopic, withProducer } from '../kafkajs/client.ts'
import { kcatRead } from '../kcat/client.ts'
import { type Container, createVolume, describeDocker, startContainer } from './container.ts'

async function startOnVolume(): Promise<{ container: Container; bootstrap: string; options: string[] }> {
  const port = await freePort()
  const options = ['-p', `127.0.0.1:${port}:${port}`, '-e', `KAFKA_LISTENERS=PLAINTEXT://:${port}`]
  options.push('-v', `${await createVolume()}:/var/lib/loggerhead`)
  const container = await startContainer({ options })
  await container.waitReady()
  return { container, bootstrap: `localhost:${port}`, options }
}

/** Produces records until the broker stops, and returns the values of the acknowledged records. */
async function produceUntilTheEnd(
  bootstrap: string,
  onAcknowledged: (count: number) => void,
): Promise<string[]> {
  const client = connectClient(bootstrap)
  await createTopic(client, 'acknowledged')
  const acknowledged: string[] = []
  await withProducer(
    client,
    async producer => {
      for (let at = 0; at < 1_000_000; at++) {
        await producer.send({ topic: 'acknowledged', acks: -1, messages: [{ value: `record ${at}` }] })
        acknowledged.push(`record ${at}`)
        onAcknowledged(acknowledged.length)
      }
    },
    { retry: { retries: 0 } },
  ).catch(() => {})
  return acknowledged
}

async function endWhileProducing(signal: 'TERM' | 'KILL') {
  const { container, bootstrap, options } = await startOnVolume()
  let count = 0
  const producing = produceUntilTheEnd(bootstrap, acknowledged => {
    count = acknowledged
  })
  await until('some acknowledged records', () => count > 100)
  const end = await container.end(signal)
  return { end, container, bootstrap, options, acknowledged: await producing }
}

describeDocker('the end of a container', () => {
  test('SIGTERM ends it in time with exit code 0, and it has every acknowledged record after a restart', async () => {
    const { end, container, bootstrap, acknowledged } = await endWhileProducing('TERM')
    expect(end.exitCode).toBe(0)
    expect(end.ms).toBeLessThan(5_000)
    expect(await container.logs()).toContain('"event":"stopped"')
    await container.startAgain()
    await container.waitReady(2)
    const values = (await kcatRead(bootstrap, 'acknowledged')).map(({ payload }) => payload)
    expect(values).toEqual(expect.arrayContaining(acknowledged))
  })

  test('after SIGKILL another container has every acknowledged record', async () => {
    const { end, container, bootstrap, options, acknowledged } = await endWhileProducing('KILL')
    expect(end.exitCode).toBe(137)
    expect(await container.logs()).not.toContain('"event":"stopping"')
    await (await startContainer({ options })).waitReady()
    const values = (await kcatRead(bootstrap, 'acknowledged')).map(({ payload }) => payload)
    expect(values).toEqual(expect.arrayContaining(acknowledged))
  })

  test('a second container on the same volume names the one that uses it', async () => {
    const { options } = await startOnVolume()
    const volume = options.slice(options.indexOf('-v'))
    const second = await startContainer({ options: volume })
    await until('the end of the second', async () => !(await second.state()).Running)
    expect((await second.state()).ExitCode).toBe(1)
    expect(await second.logs()).toContain('/var/lib/loggerhead/data is in use by')
  })
})
