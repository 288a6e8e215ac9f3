import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { Credentials, credentialFrom, ScramMechanism, saltPassword } from '../credentials.ts'
import { hash, hmac } from '../hashes.ts'
import { LoginError } from './mechanism.ts'
import { Scram } from './scram.ts'

const number = ScramMechanism.SHA_256
const salted = await saltPassword(number, 'secret', new SeededRandom(1))
const credentials = new Credentials()
credentials.replay('a,b', number, credentialFrom(number, salted))

const scram = new Scram({
  name: 'SCRAM-SHA-256',
  number,
  random: new SeededRandom(2),
  accounts: {
    find(user) {
      const credential = credentials.credentialsOf(user)?.get(number)
      return credential && { credential, logIn: () => ({ user }) }
    },
    decoyFor: user => credentials.decoyFor(user, number),
  },
})

interface Changes {
  first?: string
  binding?: string
  saltedPassword?: Buffer
  nonce?: (own: string, whole: string) => string
}

/** Logs in as a client does, and returns the answer to its second message. */
async function logIn({ first = 'n,,n=a=2Cb,r=own', binding = 'biws', ...changes }: Changes = {}) {
  const exchange = scram.begin()
  const challenge = String((await exchange.take(Buffer.from(first))).response)
  const whole = /^r=([^,]+),/.exec(challenge)![1]!
  const unproved = `c=${binding},r=${changes.nonce?.('own', whole) ?? whole}`
  const text = `${first.slice(first.indexOf('n=', 1))},${challenge},${unproved}`
  const clientKey = hmac('sha256', changes.saltedPassword ?? salted.saltedPassword, 'Client Key')
  const signature = hmac('sha256', hash('sha256', clientKey), text)
  const proof = Buffer.from(clientKey.map((byte, index) => byte ^ signature[index]!))
  const step = await exchange.take(Buffer.from(`${unproved},p=${proof.toString('base64')}`))
  const serverKey = hmac('sha256', salted.saltedPassword, 'Server Key')
  const isGenuine = String(step.response) === `v=${hmac('sha256', serverKey, text).toString('base64')}`
  return { user: step.login?.user, isGenuine }
}

describe('a client logs in', () => {
  test('with the right password, and the broker proves that it knows the user', async () => {
    expect(await logIn()).toEqual({ user: 'a,b', isGenuine: true })
  })

  test('although it repeats its nonce, as librdkafka did before 2.6.1', async () => {
    const nonce = (own: string, whole: string) => own + whole
    expect(await logIn({ nonce })).toEqual({ user: 'a,b', isGenuine: true })
  })

  test('and names itself as the user whose rights it wants', async () => {
    const first = 'n,a=a=2Cb,n=a=2Cb,r=own'
    const binding = Buffer.from('n,a=a=2Cb,').toString('base64')
    expect(await logIn({ first, binding })).toMatchObject({ user: 'a,b' })
  })
})

test.each<[string, Changes]>([
  ['has another password', { saltedPassword: Buffer.alloc(32) }],
  ['changes the nonce', { nonce: (_, whole) => `${whole}x` }],
  ['leaves out the nonce of the broker', { nonce: own => own }],
  ['has lost its first words', { binding: 'eSws' }],
  ['wants the rights of another user', { first: 'n,a=root,n=a=2Cb,r=own' }],
  ['needs an extension', { first: 'n,,m=x,n=a=2Cb,r=own' }],
  ['binds the login to TLS', { first: 'p=tls-unique,,n=a=2Cb,r=own' }],
  ['has no name', { first: 'n,,n=,r=own' }],
  ['has a wrong code in its name', { first: 'n,,n=a=2Db,r=own' }],
  ['is unknown', { first: 'n,,n=nobody,r=own' }],
])('a client is refused that %s', async (_, changes) => {
  await expect(logIn(changes)).rejects.toThrow(LoginError)
})

test('an unknown user gets a challenge like that of a known one, and always the same salt', async () => {
  const challengeFor = async (user: string) => {
    const { response } = await scram.begin().take(Buffer.from(`n,,n=${user},r=own`))
    return /^r=own[\w-]{24},s=([A-Za-z0-9+/=]+),i=4096$/.exec(String(response))![1]!
  }
  const known = Buffer.from(await challengeFor('a=2Cb'), 'base64').toString()
  const unknown = Buffer.from(await challengeFor('nobody'), 'base64').toString()
  expect([known, unknown]).toEqual([
    expect.stringMatching(/^[a-z0-9]{23,26}$/),
    expect.stringMatching(/^[a-z0-9]{23,26}$/),
  ])
  expect(Buffer.from(await challengeFor('nobody'), 'base64').toString()).toBe(unknown)
  expect(Buffer.from(await challengeFor('somebody'), 'base64').toString()).not.toBe(unknown)
})
