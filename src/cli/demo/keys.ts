/** The programs of the demo's shop that use the key-value store, for settings and for service discovery. */
import { pick } from '../../base/random.ts'
import { regionMessages } from '../../services/etcd/grpc/loggerhead-services.ts'
import { EtcdClient, procedures } from '../kv/etcd-client.ts'
import { DEMO_TIMEOUT_MS, type DemoActor, type DemoActors } from './actors.ts'
import { PRODUCTS } from './shop.ts'

const SETTINGS = {
  'config/checkout/free-shipping-above': '49.00',
  'config/checkout/payment-methods': '["card","transfer","wallet"]',
  'config/storefront/banner': 'The first flush of Darjeeling has arrived',
  'flags/gift-wrapping': '{"enabled":true}',
  'flags/new-search': '{"enabled":true,"percent":0}',
  ...Object.fromEntries(PRODUCTS.map(({ sku, cents }) => [`prices/${sku}`, (cents / 100).toFixed(2)])),
}

export function startKeys(actors: DemoActors): void {
  actors.start('back-office', changeSettings)
  actors.start('settings-cache', watchSettings)
  actors.start('checkout', actor => announce(actor, 'services/checkout/10.0.1.12', 15))
  actors.start('storefront', actor => announce(actor, 'services/storefront/10.0.1.20', 30))
  actors.start('fulfilment-spot', actor => announce(actor, 'services/fulfilment/10.0.2.31', 20, 1))
}

async function connect({ urlsOf, defer }: DemoActor) {
  const store = await EtcdClient.connect(urlsOf('kv'), {
    dialTimeoutMs: DEMO_TIMEOUT_MS,
    callTimeoutMs: DEMO_TIMEOUT_MS,
  })
  defer(() => store.close())
  const put = (key: string, value: string, lease = 0n) =>
    store.call(procedures.put, { key: Buffer.from(key), value: Buffer.from(value), lease })
  return { store, put }
}

async function changeSettings(actor: DemoActor): Promise<void> {
  const { store, put } = await connect(actor)
  for (const [key, value] of Object.entries(SETTINGS)) await put(key, value)
  const { regions } = await store.call({ path: '/loggerhead.Regions/List', ...regionMessages.List }, {})
  if (regions.length === 1)
    await store.call(
      { path: '/loggerhead.Regions/Split', ...regionMessages.Split },
      { key: Buffer.from('prices/') },
    )
  for (let step = 1; ; step++) {
    const { sku, cents } = pick(actor.random, PRODUCTS)
    await put(`prices/${sku}`, ((cents * (85 + actor.random.below(30))) / 10_000).toFixed(2))
    await put('flags/new-search', JSON.stringify({ enabled: true, percent: (5 * step) % 105 }))
    await actor.sleep(4_000)
  }
}

async function watchSettings(actor: DemoActor): Promise<void> {
  const { store } = await connect(actor)
  const watch = store.converse(procedures.watch)
  for (const folder of ['config', 'flags', 'services'])
    watch.send({ create: { key: Buffer.from(`${folder}/`), rangeEnd: Buffer.from(`${folder}0`) } })
  for await (const { canceled } of watch.responses) if (canceled) return
}

/** Keeps a key for as long as a lease lasts. After its last renewal, the lease runs out. */
async function announce(actor: DemoActor, key: string, ttl: number, renewals = Infinity): Promise<void> {
  const { store, put } = await connect(actor)
  const { id } = await store.call(procedures.grantLease, { ttl })
  await put(key, JSON.stringify({ port: 8080, version: '2.4.1' }), id)
  for (let count = 0; count < renewals; count++) {
    await actor.sleep(ttl * 500)
    if ((await store.call(procedures.keepLeaseAlive, { id })).ttl <= 0) return
  }
  await actor.sleep(ttl * 1_500)
}
