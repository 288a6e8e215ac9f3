/**
 * Months in the life of a cluster whose certificates renew themselves. After each step of time, a client must
 * accept the certificate of every broker that the fixture does not excuse.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import {
  DAY_MS,
  DIRECTORY,
  HOUR_MS,
  problemOf,
  type SignedCertificate,
} from '../support/fakes/memory-acme-server.ts'
import { byEffort } from '../support/harness/effort.ts'
import { forEachSeed } from '../support/harness/seeds.ts'
import { CertificatesEnvironment, nameOf, type StageOptions } from './certificates-environment.ts'

const SEEDS = byEffort({ quick: 1, ci: 1, long: 10 })
const MINUTE_MS = 60_000
const YEAR_MS = 365 * DAY_MS
const NODES = [1, 2, 3]
const STEPS = ['new-account', 'new-order', 'order', 'authorization', 'challenge', 'finalize', 'certificate']
const PASSPHRASE = 'loggerhead.certificates.passphrase'

type Story = (stage: CertificatesEnvironment) => Promise<void>

/** Plays a story with each seed. No request may break the protocol or meet a limit of the authority. */
function play(options: Omit<StageOptions, 'seed'>, story: Story): Promise<void> {
  return forEachSeed(SEEDS, seed =>
    CertificatesEnvironment.play({ ...options, seed }, async stage => {
      await story(stage)
      expect(stage.acme.offences).toEqual([])
    }),
  )
}

function withAcme(story: Story, prepare: (stage: CertificatesEnvironment) => void = () => {}): Promise<void> {
  const prepareAll = (stage: CertificatesEnvironment) => {
    stage.stepMsMax = 6 * DAY_MS
    prepare(stage)
  }
  return play({ source: 'acme', prepare: prepareAll }, story)
}

/** Lets time pass in which the client may refuse every broker. */
async function recover(stage: CertificatesEnvironment, ms: number): Promise<void> {
  const others = NODES.filter(nodeId => !stage.excused.has(nodeId))
  for (const nodeId of others) stage.excused.add(nodeId)
  await stage.pass(ms)
  for (const nodeId of others) stage.excused.delete(nodeId)
  await stage.pass(MINUTE_MS)
}

function usualWindowOf({ begin, end }: SignedCertificate) {
  return { start: begin + 0.6 * (end - begin), end: begin + 0.65 * (end - begin) }
}

/** From now on, the controller crashes or is cut off at random steps, and the authority has bad days. */
function makeTrouble(stage: CertificatesEnvironment): void {
  const { acme, random } = stage
  const faults = ['reset', problemOf(503, 'serverInternal'), { status: 502, body: '<html>' }] as const
  const outage = { until: 0, fault: faults[0] as (typeof faults)[number], certificates: 0 }
  acme.intercept = (step, serve) => {
    if (step === 'new-order' && outage.certificates < acme.certificates.length && random.below(3) === 0) {
      const ms = random.below(acme.lifetimeMs / 8)
      const limit = problemOf(429, 'rateLimited', { 'retry-after': String(Math.ceil(ms / 1_000)) })
      const fault = faults[random.below(faults.length + 1)] ?? limit
      Object.assign(outage, { until: stage.now + ms, fault, certificates: acme.certificates.length })
    }
    if (stage.now < outage.until) return outage.fault
    if (!STEPS.includes(step)) return serve()
    if (random.below(25) === 0) stage.crashController(random.below(2) * random.below(20), random.below(5_000))
    if (random.below(60) === 0) stage.isolateController(random.below(8_000))
    if (random.below(10) === 0) return problemOf(400, 'badNonce')
    const answer = serve()
    return random.below(40) === 0 ? 'reset' : answer
  }
}

describe('with ACME', () => {
  test.each([
    { days: 90, hasAri: true },
    { days: 45, hasAri: false },
    { days: 6, hasAri: true },
  ])('certificates of $days days are renewed in time, despite crashes and outages', ({ days, hasAri }) =>
    withAcme(
      async stage => {
        const { acme } = stage
        const ms = byEffort({ quick: acme.lifetimeMs, ci: 4 * acme.lifetimeMs, long: YEAR_MS })
        makeTrouble(stage)
        await stage.pass(ms)
        expect(acme.certificates.length).toBeLessThanOrEqual(1 + ms / (0.58 * acme.lifetimeMs))
        expect(new Set(acme.certificates.map(({ publicKey }) => publicKey)).size).toBe(
          acme.certificates.length,
        )
        expect(acme.accounts.size).toBe(1)
      },
      stage => {
        Object.assign(stage.acme, { lifetimeMs: days * DAY_MS, windowOf: hasAri ? usualWindowOf : undefined })
        stage.stepMsMax = stage.acme.lifetimeMs / 16
      },
    ),
  )

  test('a crash after any step of an order costs no second certificate, and only one a second order', () =>
    withAcme(async stage => {
      const { acme } = stage
      // The crashed broker cannot answer, so its name leads to a balancer.
      const balance = () => {
        const other = NODES.find(nodeId => nodeId !== stage.controller)
        for (const nodeId of NODES) stage.pointName(nodeId, `broker-${other}`)
      }
      acme.reuseMs = 0
      for (const fatal of STEPS.slice(1)) {
        const [orders, certificates] = [acme.orders.length, acme.certificates.length]
        balance()
        acme.intercept = (step, serve) => {
          if (step !== fatal) return serve()
          stage.crashController(0, 0)
          acme.intercept = (_, serve) => serve()
          return serve()
        }
        stage.leap(61 * DAY_MS)
        await stage.pass(10 * MINUTE_MS)
        const added = [acme.orders.length - orders, acme.certificates.length - certificates]
        expect([fatal, ...added]).toEqual([fatal, fatal === 'new-order' ? 2 : 1, 1])
      }
    }))

  test('controllers that crash whenever they order wait longer each time', () =>
    withAcme(async stage => {
      const { acme } = stage
      acme.intercept = (step, serve) => {
        if (step === 'new-order') stage.crashController(0, 0)
        return serve()
      }
      stage.leap(61 * DAY_MS)
      await stage.pass(HOUR_MS / 2)
      expect(acme.orders.length - 1).toBeOneOf([3, 4, 5])
      acme.intercept = (_, serve) => serve()
      await stage.pass(3 * HOUR_MS)
      expect(acme.certificates).toHaveLength(2)
    }))

  test('nobody orders before the time that a rate limit names, not even the next controller', () =>
    withAcme(async stage => {
      let asked = 0
      const limit = problemOf(429, 'rateLimited', { 'retry-after': String((2 * DAY_MS) / 1_000) })
      stage.acme.intercept = (step, serve) => (step === 'new-order' && asked++ === 0 ? limit : serve())
      stage.leap(61 * DAY_MS)
      await stage.pass(MINUTE_MS)
      stage.crashController(0, 0)
      await stage.pass(1.9 * DAY_MS)
      expect(asked).toBe(1)
      await stage.pass(0.2 * DAY_MS)
      expect(stage.acme.certificates).toHaveLength(2)
    }))

  test('an authority whose window is always in the past gets one order a week in the end', () =>
    withAcme(
      async stage => {
        await stage.pass(21 * DAY_MS)
        const early = stage.acme.certificates.length
        expect(early).toBeOneOf([12, 13, 14, 15, 16])
        await stage.pass(28 * DAY_MS)
        expect(stage.acme.certificates.length - early).toBeOneOf([3, 4])
      },
      stage => {
        stage.acme.windowOf = () => ({ start: stage.now - 2 * HOUR_MS, end: stage.now - HOUR_MS })
        stage.stepMsMax = DAY_MS
      },
    ))

  test('a name that fails for weeks keeps its certificate for a while, is left out, and returns', () =>
    withAcme(async stage => {
      // The wait after a broker has joined ignores the wall clock.
      await stage.cluster.pause(MINUTE_MS)
      stage.leap(60 * DAY_MS)
      stage.pointName(3, 'nowhere')
      await stage.pass(2 * DAY_MS)
      stage.excused.add(3)
      for (let left = byEffort({ quick: 5, ci: 10, long: 20 }); left > 0; left--) {
        stage.leap(4 * DAY_MS)
        await stage.pass(MINUTE_MS / 4)
      }
      expect(stage.acme.certificates.map(({ names }) => names.length).slice(0, 2)).toEqual([3, 2])
      expect(stage.renewerOf(1).status()[0]!.leftOut).toEqual({
        [nameOf(3)]: `${nameOf(3)} does not answer (connection)`,
      })
      // Broker 2 restarts just as the third name works again. Its clients must not pay for that.
      stage.pointName(3)
      stage.pointName(2, 'nowhere')
      stage.leap(8 * HOUR_MS)
      await stage.pass(MINUTE_MS)
      stage.pointName(2)
      await stage.pass(7 * HOUR_MS)
      expect(await stage.refusalOf(3)).toBeUndefined()
    }))

  test('brokers that join one after another cause one order', () =>
    withAcme(async stage => {
      for (const nodeId of [4, 5]) {
        stage.pointName(nodeId)
        await stage.start(nodeId)
        stage.leap(HOUR_MS)
        await stage.cluster.pause(3_000)
      }
      await stage.cluster.pause(MINUTE_MS)
      await stage.pass(MINUTE_MS)
      expect(stage.acme.orders.map(({ names }) => names.length)).toEqual([3, 5])
    }))

  test('a name that fails once after a long outage of the authority stays in the certificate', () =>
    withAcme(async stage => {
      stage.acme.intercept = () => 'reset'
      stage.leap(70 * DAY_MS)
      await stage.pass(HOUR_MS)
      stage.pointName(2, 'nowhere')
      stage.acme.intercept = (_, serve) => serve()
      while (stage.acme.failedValidations.length === 0) await stage.pass(10 * MINUTE_MS)
      stage.pointName(2)
      await stage.pass(DAY_MS)
      expect(stage.acme.certificates.map(({ names }) => names.length)).toEqual([3, 3])
    }))

  test.each([
    ['a page of HTML', () => '<html>'],
    ['the certificate of another key', (first: SignedCertificate) => first.chain],
  ])('an order that always returns %s is given up before the certificate expires', (_, bodyOf) =>
    withAcme(async stage => {
      const { acme } = stage
      acme.intercept = (step, serve) => {
        const answer = serve()
        const isSpoilt = step === 'certificate' && answer.body === acme.certificates[1]!.chain
        return isSpoilt ? { ...answer, body: bodyOf(acme.certificates[0]!) } : answer
      }
      stage.leap(60 * DAY_MS)
      await stage.pass(35 * DAY_MS)
      expect(acme.certificates).toHaveLength(3)
    }),
  )

  test('a name that the authority rejects does not keep the others from their first certificate', () =>
    withAcme(
      async stage => {
        await recover(stage, 5 * MINUTE_MS)
        expect(stage.acme.certificates.map(({ names }) => names)).toEqual([[nameOf(1), nameOf(2)]])
      },
      stage => {
        const subproblems = [null, { identifier: { value: nameOf(3) } }]
        const rejection = problemOf(400, 'rejectedIdentifier', {}, { subproblems })
        stage.excused.add(3)
        stage.acme.intercept = (step, serve) => {
          const answer = serve()
          return step === 'new-order' && stage.acme.orders.at(-1)!.names.length === 3 ? rejection : answer
        }
      },
    ))

  test('the cluster proves no name that it has not ordered', () =>
    withAcme(async stage => {
      stage.acme.intercept = (_, serve) => {
        const answer = serve()
        return { ...answer, body: answer.body?.replace(nameOf(3), 'bank.example.test') ?? '' }
      }
      stage.leap(61 * DAY_MS)
      await stage.pass(1)
      expect(stage.renewerOf().status()[0]!.problem).toContain('a name that is not in the order')
    }))

  test('an order survives if its finalization arrives twice', () =>
    withAcme(async stage => {
      stage.acme.intercept = (step, serve) => {
        const answer = serve()
        return step === 'finalize' && answer.status === 200 ? 'reset' : answer
      }
      stage.leap(61 * DAY_MS)
      await stage.pass(HOUR_MS)
      expect([stage.acme.orders.length, stage.acme.certificates.length]).toEqual([2, 2])
    }))

  test.each([
    ['pending', '0', 'does not answer (connection)'],
    ['pending', 'no response', 'does not answer (connection)'],
    ['processing', '86400', 'its validation is pending'],
  ])('a name whose failed challenge stays %s (%s) is left out', (status, retryAfter, reason) =>
    withAcme(
      async stage => {
        await recover(stage, 5 * MINUTE_MS)
        expect(stage.acme.certificates.map(({ names }) => names)).toEqual([[nameOf(1), nameOf(2)]])
        expect(stage.renewerOf().status()[0]!.leftOut[nameOf(3)]).toContain(reason)
      },
      stage => {
        stage.pointName(3, 'nowhere')
        stage.excused.add(3)
        stage.acme.intercept = (step, serve) => {
          const answer = serve()
          const isOfName = step === 'challenge' && answer.body?.includes(nameOf(3))
          if (isOfName && retryAfter === 'no response') return 'trickle'
          if (!answer.body?.includes('"invalid"')) return answer
          const resource = { ...JSON.parse(answer.body), status: 'pending' }
          for (const one of resource.challenges ?? [])
            Object.assign(one, { status }, status === 'processing' && { error: undefined })
          const headers = { ...answer.headers, 'retry-after': retryAfter }
          return { ...answer, headers, body: JSON.stringify(resource) }
        }
      },
    ),
  )

  test.each([400, 500])(
    'an authority that has forgotten the account, and answers %i, gets one again',
    status =>
      withAcme(async stage => {
        stage.acme.accounts.clear()
        stage.acme.intercept = (_, serve) => {
          const answer = serve()
          const isHidden = status === 500 && answer.body?.includes('accountDoesNotExist')
          return isHidden ? problemOf(500, 'serverInternal') : answer
        }
        stage.leap(61 * DAY_MS)
        await stage.pass(HOUR_MS)
        expect(stage.acme.certificates).toHaveLength(2)
      }),
  )

  test.each([20, -20])('a controller whose clock is %i years wrong for a day stops no renewal', years =>
    withAcme(async stage => {
      const wrong = stage.controller!
      stage.setClockError(wrong, years * YEAR_MS)
      await stage.pass(DAY_MS)
      stage.setClockError(wrong, 0)
      stage.leap(59 * DAY_MS)
      await stage.pass(35 * DAY_MS)
      expect(stage.acme.certificates.length).toBeLessThanOrEqual(3)
    }),
  )

  test('requests to renew succeed beside other commits, and one in a new order does not disturb it', () =>
    withAcme(async stage => {
      const { acme } = stage
      const renew = () => stage.renewerOf().run('renew')
      acme.intercept = (step, serve) => {
        if (step === 'new-order') void renew()
        return serve()
      }
      await Promise.all([renew(), renew()])
      await stage.cluster.pause(MINUTE_MS / 2)
      expect([acme.orders.length, acme.certificates.length]).toEqual([2, 2])
    }))

  test('a request to renew is not lost in an attempt to add a name, which fails', () =>
    withAcme(async stage => {
      const { acme } = stage
      const { cluster } = stage.contextOf(stage.controller!)
      const { record } = stage.renewerOf().acme!
      const certificate = { ...record.certificate!, names: [nameOf(1), nameOf(2)] }
      const value = { ...record, certificate, attempt: undefined }
      acme.reuseMs = 0
      stage.pointName(3, 'nowhere')
      acme.intercept = (step, serve) => {
        if (step === 'new-order' && acme.orders.length === 1) void stage.renewerOf().run('renew')
        return serve()
      }
      const changes = [{ type: 'certificate', name: 'acme', value }] as const
      await cluster.admin.changeAccess(() => ({ changes, result: undefined }))
      await stage.cluster.pause(2 * MINUTE_MS)
      expect(acme.certificates).toHaveLength(2)
    }))

  test('an operator can renew although an order with an earlier profile was left unfinished', () =>
    withAcme(async stage => {
      const { cluster } = stage.contextOf(stage.controller!)
      const { record } = stage.renewerOf().acme!
      const { names, key } = record.certificate!
      const order = {
        names,
        key,
        issuer: 'other',
        createdAt: 0,
        url: DIRECTORY,
        isRunning: true,
        challenges: [],
      }
      const change = { type: 'certificate', name: 'acme', value: { ...record, order } } as const
      await cluster.admin.changeAccess(() => ({ changes: [change], result: undefined }))
      await stage.renewerOf().run('renew')
      await stage.cluster.pause(MINUTE_MS / 2)
      expect(stage.acme.certificates).toHaveLength(2)
    }))

  test('brokers start with their certificate while the authority is down, and renew an expired one', () =>
    withAcme(async stage => {
      stage.acme.intercept = () => 'reset'
      for (const nodeId of NODES) await stage.stop(nodeId)
      stage.leap(30 * DAY_MS)
      await stage.startAll()
      await stage.pass(MINUTE_MS)
      stage.leap(70 * DAY_MS)
      await stage.cluster.pause(2_000)
      expect(await stage.refusalOf(1)).toBe('has an expired certificate')
      expect(stage.lines).toContainEqual(expect.stringMatching(/^error renewal-overdue: .* expired at /))
      stage.acme.intercept = (_, serve) => serve()
      await recover(stage, 10 * MINUTE_MS)
    }))
})

describe('the passphrase', () => {
  const restart = async (stage: CertificatesEnvironment, nodeId: number) => {
    await stage.stop(nodeId)
    await stage.start(nodeId)
  }

  test('changes while a broker is down, which then needs only the new one', () =>
    withAcme(async stage => {
      const before = stage.settings
      await stage.stop(3)
      stage.settings = { ...before, [PASSPHRASE]: 'second', [`${PASSPHRASE}.old`]: 'first' }
      for (const nodeId of [1, 2]) await restart(stage, nodeId)
      await stage.pass(MINUTE_MS)
      stage.settings = before
      await expect(stage.start(3)).rejects.toThrow('sealed with a different passphrase')
      stage.settings = { ...before, [PASSPHRASE]: 'second' }
      for (const nodeId of [3, 2, 1]) await restart(stage, nodeId)
      expect(stage.acme.orders).toHaveLength(1)
      stage.leap(61 * DAY_MS)
      await stage.pass(MINUTE_MS)
      expect([stage.acme.certificates.length, stage.acme.accounts.size]).toEqual([2, 1])
    }))

  test.each([
    { kind: 'is lost costs one certificate', passphrase: 'second', certificates: 2 },
    { kind: 'is called lost but is still set costs nothing', passphrase: 'first', certificates: 1 },
    {
      kind: 'is called lost but is the old one costs nothing',
      passphrase: 'second',
      old: 'first',
      certificates: 1,
    },
  ])('that $kind', ({ passphrase, old = '', certificates }) =>
    withAcme(async stage => {
      await stage.stop(1)
      stage.settings = { ...stage.settings, [PASSPHRASE]: 'second' }
      const refusal = await stage.start(1).catch(String)
      const [, id] = /passphrase\.lost=(\w+)/.exec(refusal!)!
      for (const nodeId of NODES) await stage.stop(nodeId)
      stage.settings = {
        ...stage.settings,
        [PASSPHRASE]: passphrase,
        [`${PASSPHRASE}.lost`]: id,
        [`${PASSPHRASE}.old`]: old,
      }
      await stage.startAll()
      await stage.cluster.pause(15_000)
      await stage.pass(HOUR_MS)
      expect(stage.acme.orders).toHaveLength(certificates)
    }),
  )
})

describe("with the cluster's authority", () => {
  const withAuthority = (story: Story, onlyLinks = false) =>
    play({ source: 'cluster', onlyLinks }, stage => story(Object.assign(stage, { stepMsMax: 8 * HOUR_MS })))
  const rolesOf = (stage: CertificatesEnvironment) =>
    Array.from(stage.renewerOf().authorities(), one => one.role)

  test('rotations in a loop leave ten retired authorities', () =>
    withAuthority(async stage => {
      for (let round = 0; round < 12; round++)
        for (const command of ['rotate', 'switch'] as const) await stage.renewerOf().run(command)
      expect(rolesOf(stage)).toHaveLength(11)
    }))

  test('brokers whose clocks are an hour apart renew twice a day, with new keys, and crash meanwhile', () =>
    withAuthority(async stage => {
      const days = byEffort({ quick: 4, ci: 30, long: 365 })
      const keys = new Set<string>()
      stage.setClockError(1, HOUR_MS / 2)
      stage.setClockError(3, -HOUR_MS / 2)
      for (let day = 0; day < days; day++) {
        if (stage.random.below(5) === 0) stage.crashController(stage.random.below(2_000), 1_000)
        await stage.pass(DAY_MS)
        for (const nodeId of stage.running)
          keys.add(String((await stage.shownBy(nodeId))!.publicKey.export({ format: 'jwk' }).x))
      }
      expect(keys.size).toBe(3 * days)
    }))

  test('a cluster starts after a month without power', () =>
    withAuthority(async stage => {
      for (const nodeId of NODES) await stage.stop(nodeId)
      stage.leap(30 * DAY_MS)
      await stage.startAll()
      for (const nodeId of NODES) expect(await stage.refusalOf(nodeId)).toBeUndefined()
    }))

  test('a rotation waits for the operator, and a broker that has missed it follows', () =>
    withAuthority(async stage => {
      await stage.stop(3)
      await stage.renewerOf(1).run('rotate')
      await stage.pass(2 * DAY_MS)
      expect(rolesOf(stage)).toEqual(['current', 'next'])
      stage.trusted = stage.authorities()
      await stage.renewerOf(2).run('switch')
      expect(rolesOf(stage)).toEqual(['current', 'retired'])
      stage.trusted = stage.trusted.slice(1)
      await stage.pass(2 * DAY_MS)
      expect(rolesOf(stage)).toEqual(['current'])
      await stage.start(3)
      expect(await stage.refusalOf(3)).toBeUndefined()
    }))

  test.each([20, 7, -5])('a controller whose clock is %i years wrong leaves the authority as it was', years =>
    withAuthority(async stage => {
      const wrong = stage.controller!
      stage.setClockError(wrong, years * YEAR_MS)
      stage.excused.add(wrong)
      await stage.pass(DAY_MS)
      stage.setClockError(wrong, 0)
      stage.excused.clear()
      await stage.pass(2 * DAY_MS)
      expect(rolesOf(stage)).toEqual(['current'])
      stage.leap(7 * YEAR_MS)
      await stage.pass(DAY_MS)
      expect(rolesOf(stage)).toEqual(['current', 'next'])
    }),
  )

  test('a wrong clock neither replaces the successor that clients have got, nor switches to it', () =>
    withAuthority(async stage => {
      const wrong = stage.controller!
      stage.leap(7 * YEAR_MS)
      await stage.pass(MINUTE_MS)
      stage.trusted = stage.authorities()
      for (const years of [20, -6]) {
        stage.setClockError(wrong, years * YEAR_MS)
        await stage.cluster.pause(2_000)
        await expect(stage.renewerOf((wrong % 3) + 1).run('switch')).rejects.toMatchObject({
          name: 'KafkaError',
        })
      }
      stage.setClockError(wrong, 0)
      await stage.renewerOf().run('switch')
      await stage.pass(MINUTE_MS)
    }))

  test('an authority that only the links use replaces itself, also after a wrong clock', () =>
    withAuthority(async stage => {
      const wrong = stage.controller!
      const settle = async () => {
        await stage.cluster.pause(5_000)
        stage.trusted = stage.authorities().slice(0, 1)
        await stage.pass(2 * DAY_MS)
        expect(rolesOf(stage)).toEqual(['current'])
      }
      stage.leap(11 * YEAR_MS)
      await settle()
      stage.setClockError(wrong, 20 * YEAR_MS)
      await stage.cluster.pause(5_000)
      stage.setClockError(wrong, 0)
      await settle()
    }, true))
})
