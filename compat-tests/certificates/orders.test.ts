/** Tests what a cluster orders from Pebble, and when: ARI, accounts, profiles, names and passphrases. */
import { randomBytes, type X509Certificate } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { AcmeCluster, addressOf, FIXED_NAMES, NAMES, nameOf, namesIn, PASSPHRASE } from './acme-cluster.ts'
import { NINETY_DAYS } from './pebble.ts'

const OWN = [nameOf(1)]
const PROFILE = 'loggerhead.acme.profile'
const PHRASE = 'loggerhead.certificates.passphrase'

/** The last second of a certificate counts too. */
const secondsOf = (one: X509Certificate) => (+one.validToDate - +one.validFromDate) / 1_000 + 1

/** Kills the only broker, and starts it with these additional settings. */
async function restart(cluster: AcmeCluster, settings: Record<string, string> = {}): Promise<void> {
  await cluster.kill()
  await (await cluster.configure(1, settings)).start()
}

describe.skipIf(goMissing)('the authority', { timeout: 300_000 }, () => {
  test('can move a renewal forward, and learns which certificate it replaces', async () => {
    const cluster = await AcmeCluster.forTest({ size: 1, profiles: { usual: 120 } })
    const { pebble } = cluster
    pebble.onExchange = ({ step, answer }) =>
      step === 'download' && pebble.suggestRenewal(answer, Date.now() + 90_000, Date.now() + 95_000)
    await cluster.start()
    const old = await cluster.whenServed(OWN)
    await until('two questions for ARI', () => pebble.exchangesOf('renewalInfo').length >= 2, 60_000)
    expect(pebble.counts.orders).toBe(1)
    await pebble.suggestRenewal(old.toString(), Date.now() - 2_000, Date.now() - 1_000)
    const renewed = await cluster.whenServed(OWN, old)
    // Without ARI, the renewal would begin after 60 s.
    expect(+renewed.validFromDate - +old.validFromDate).toBeLessThan(55_000)
    const [, serial] = String(pebble.exchangesOf('order')[1]!.payload.replaces).split('.')
    expect(BigInt(`0x${Buffer.from(serial!, 'base64url').toString('hex')}`)).toBe(
      BigInt(`0x${old.serialNumber}`),
    )
    expect(pebble.counts).toEqual({ accounts: 1, orders: 2, certificates: 2 })
  })

  test('can demand an external account, and the broker says so until it has the right key', async () => {
    const key = randomBytes(32).toString('base64url')
    const cluster = await AcmeCluster.forTest({ size: 1, externalAccounts: { customer: key } })
    const binding = (key: string) => ({
      'loggerhead.acme.eab.key.id': 'customer',
      'loggerhead.acme.eab.hmac.key': key,
    })
    await cluster.start()
    await cluster.whenLogged(/certificate-order-failed.*externalAccountRequired/)
    expect(await cluster.readiness(1)).toEqual({
      status: 503,
      text: expect.stringMatching(/no certificate yet.*externalAccountRequired/),
    })
    await expect(cluster.handshake(1)).rejects.toThrow()
    await restart(cluster, binding(randomBytes(32).toString('base64url')))
    await cluster.whenLogged(/certificate-order-failed.*unauthorized/)
    await restart(cluster, binding(key))
    await cluster.whenServed(OWN)
    expect(cluster.pebble.counts).toEqual({ accounts: 1, orders: 1, certificates: 1 })
    expect(cluster.log).not.toContain(key)
  })

  test('issues the profile of the settings, and an unknown one leaves the certificate in use', async () => {
    const profiles = { classic: NINETY_DAYS, shortlived: 6 * 86_400 }
    const cluster = await AcmeCluster.forTest({ size: 1, profiles })
    await restart(cluster, { [PROFILE]: 'classic' })
    const classic = await cluster.whenServed(OWN)
    expect(secondsOf(classic)).toBe(profiles.classic)
    await restart(cluster, { [PROFILE]: 'unknown' })
    await cluster.whenLogged(/certificate-order-failed.*invalidProfile/)
    expect((await cluster.handshake(1)).serialNumber).toBe(classic.serialNumber)
    await restart(cluster, { [PROFILE]: 'shortlived' })
    expect(secondsOf(await cluster.whenServed(OWN, classic))).toBe(profiles.shortlived)
    const asked = cluster.pebble.exchangesOf('order').map(({ payload }) => payload.profile)
    expect(asked).toEqual(['classic', 'shortlived'])
  })

  test('can forget all accounts, and the cluster creates another one', async () => {
    const cluster = await AcmeCluster.forTest({ settings: FIXED_NAMES, profiles: { usual: 60 } })
    const { pebble } = cluster
    await cluster.start()
    const old = await cluster.whenServed(NAMES)
    await pebble.stop()
    await pebble.startEmpty()
    expect((await cluster.whenServed(NAMES, old)).issuer).not.toBe(old.issuer)
    expect(pebble.counts.accounts).toBe(2)
  })

  test('can be down for longer than a certificate lasts, and the broker says so and recovers', async () => {
    const cluster = await AcmeCluster.forTest({ size: 1, profiles: { usual: 20 } })
    await cluster.start()
    const old = await cluster.whenServed(OWN)
    await cluster.pebble.stop()
    await cluster.whenLogged(/"error".*renewal-overdue.* expired at.*cannot reach/)
    await restart(cluster)
    await expect(cluster.handshake(1)).rejects.toThrow('certificate has expired')
    await cluster.pebble.startEmpty()
    await restart(cluster, { 'loggerhead.acme.email': 'operator@example.com' })
    await cluster.whenServed(OWN, old)
  })
})

describe.skipIf(goMissing)('a name', { timeout: 300_000 }, () => {
  test('that is blocked or fails is left out and reported, and is added once it works', async () => {
    const blocked = 'blocked.example.test'
    const settings = { 'loggerhead.acme.names': [...NAMES, blocked].join(',') }
    const cluster = await AcmeCluster.forTest({ settings, blockedNames: [blocked] })
    const { pebble } = cluster
    await pebble.point(nameOf(3), addressOf(99))
    await cluster.start()
    expect(namesIn(await cluster.whenServed(NAMES.slice(0, 2)))).toEqual(NAMES.slice(0, 2))
    expect(cluster.log).toMatch(/certificate-order-failed.*blocked.example.test.*rejectedIdentifier/)
    expect(cluster.log).toMatch(/certificate-order-failed.*kafka-3.example.test: .*connection/)
    for (const nodeId of cluster.nodeIds)
      expect((await cluster.readiness(nodeId)).text).toContain(`${nameOf(3)}, ${blocked}`)
    await pebble.point(nameOf(3), addressOf(3))
    expect(namesIn(await cluster.whenServed(NAMES))).toEqual(NAMES)
    expect(pebble.counts.certificates).toBe(2)
  })

  test('of a broker that joins is added with one order', async () => {
    const cluster = await AcmeCluster.forTest({ settings: { 'loggerhead.acme.retry.ms': '10000' } })
    await cluster.start()
    expect(namesIn(await cluster.whenServed(NAMES))).toEqual(NAMES)
    const { orders } = cluster.pebble.counts
    await (await cluster.configure(4)).start()
    const names = [...NAMES, nameOf(4)]
    expect(namesIn(await cluster.whenServed(names))).toEqual(names)
    expect(cluster.validated).toContain(4)
    expect(cluster.pebble.counts.orders).toBe(orders + 1)
  })
})

describe.skipIf(goMissing)('a passphrase', { timeout: 300_000 }, () => {
  const WRONG = /ended instead of starting.*sealed with a different passphrase/s

  test('that is wrong stops the start, and causes no order although one is due', async () => {
    const cluster = await AcmeCluster.forTest({ size: 1 })
    await cluster.start()
    const { serialNumber } = await cluster.whenServed(OWN)
    const settings = { [PHRASE]: 'a wrong one', [PROFILE]: 'usual' }
    await sleep(1_000)
    await expect(restart(cluster, settings)).rejects.toThrow(WRONG)
    await restart(cluster)
    expect((await cluster.handshake(1)).serialNumber).toBe(serialNumber)
    expect(cluster.pebble.counts).toEqual({ accounts: 1, orders: 1, certificates: 1 })
  })

  test('changes with passphrase.old, one broker after another, and the account and the certificate stay', async () => {
    const cluster = await AcmeCluster.forTest({ settings: FIXED_NAMES })
    cluster.avoidController()
    await cluster.start()
    const old = await cluster.whenServed(NAMES)
    const next = 'the next passphrase'
    const rounds: Record<string, string>[] = [
      { [PHRASE]: next, [`${PHRASE}.old`]: PASSPHRASE },
      { [PHRASE]: next },
    ]
    for (const settings of rounds) {
      for (const nodeId of cluster.nodeIds) {
        await cluster.node(nodeId).stop()
        await (await cluster.configure(nodeId, settings)).start()
        expect((await cluster.whenServed(NAMES)).serialNumber).toBe(old.serialNumber)
      }
      await cluster.whenLogged(/keys-sealed.*"record":"acme https/)
      await sleep(2_000)
    }
    await cluster.node(1).stop()
    await expect((await cluster.configure(1)).start()).rejects.toThrow(WRONG)
    await cluster.kill()
    await cluster.configure(1, { [PHRASE]: next })
    await cluster.pebble.suggestRenewal(old.toString(), Date.now() - 2_000, Date.now() - 1_000)
    cluster.avoidController()
    await cluster.start()
    await cluster.whenServed(NAMES, old)
    expect(cluster.pebble.counts).toEqual({ accounts: 1, orders: 2, certificates: 2 })
  })
})
