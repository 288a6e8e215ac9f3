import { expect, test } from 'vitest'
import { createBroker, createCluster } from '../index.ts'

async function register(url: string, subject: string, schema: unknown, more = {}): Promise<number> {
  const body = JSON.stringify({
    schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
    ...more,
  })
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${url}/subjects/${subject}/versions`, { method: 'POST', headers, body })
  if (!response.ok) throw new Error(await response.text())
  return ((await response.json()) as { id: number }).id
}

const subjectsOf = async (url: string) => (await fetch(`${url}/subjects?deleted=true`)).json()

test('the registry listens only with its option, and the error names that', async () => {
  await using broker = await createBroker()
  expect(() => broker.schemaRegistry).toThrow('with the option `schemaRegistry: true`')
  expect(broker.env).not.toHaveProperty('SCHEMA_REGISTRY_URL')
  await expect(createBroker({ schemaRegistry: 'yes' as never })).rejects.toThrow('true, false or a port')
  await expect(createCluster({ schemaRegistry: 65_535 })).rejects.toThrow('schemaRegistry is 65535')
})

test.each([false, true])(
  'a broker has the URL of its registry (thread: %s)',
  { tags: 'system' },
  async thread => {
    await using broker = await createBroker({ schemaRegistry: true, thread })
    expect(await register(broker.schemaRegistry, 'a', '"int"')).toBe(1)
    expect(broker.env.SCHEMA_REGISTRY_URL).toBe(broker.schemaRegistry)
  },
)

test('a cluster has the URL of a broker that runs, which stays the same after a restart', {
  tags: 'system',
}, async () => {
  await using cluster = await createCluster({ schemaRegistry: true })
  const urls = [1, 2, 3].map(id => cluster.node(id).schemaRegistry)
  expect(cluster.env).toMatchObject({ SCHEMA_REGISTRY_URL: urls[0], LOGGERHEAD_SCHEMA_REGISTRY: urls.join() })
  await register(cluster.schemaRegistry, 'a', '"int"')
  await cluster.kill(1)
  expect(cluster.schemaRegistry).toBe(urls[1])
  await cluster.start(1)
  expect(await subjectsOf(urls[0]!)).toEqual(['a'])
})
