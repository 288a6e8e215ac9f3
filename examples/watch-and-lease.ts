// Tracks the instances of a service in the broker's key-value store, with leases and a watch.
import { createBroker } from 'loggerhead'

// With the option `kv: true`, clients of etcd can use the same store.
await using broker = await createBroker()
const prefix = 'services/orders/'

/** Registers an instance. Its key lasts as long as the lease, which is renewed while the program runs. */
async function register(name: string, url: string) {
  const lease = await broker.kv.lease(5)
  await broker.kv.put(prefix + name, url, { lease })
  return lease
}

// The watch keeps every change from now on, even if the loop below begins later.
const changes = broker.kv.watch({ prefix })

const blue = await register('blue', 'http://10.0.0.1:8080')
await register('green', 'http://10.0.0.2:8080')
// If the instance died instead, its lease would expire after five seconds, with the same effect.
await blue.revoke()

for await (const change of changes) {
  if (change.type === 'delete') {
    console.log(`${change.key} is gone`)
    break // Leaving the loop ends the watch.
  }
  console.log(`${change.key} is at ${change.value}`)
}

const instances = await broker.kv.list({ prefix })
console.log(`send requests to ${instances.map(({ value }) => value).join(' or ')}`)
