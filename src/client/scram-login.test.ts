import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { logInWithScram } from './scram-login.ts'

/** The example of RFC 7677. */
const user = { hashName: 'sha256', user: 'user', password: 'pencil', isToken: false } as const
const nonce = 'rOprNGfwEbeRWgbNEkqO'
const challenge = `r=${nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`
const proof = 'dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ='
const signature = 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='

/** Logs in at a broker with these answers. Returns what the client has sent. */
async function logIn(answers: readonly string[], more: { user?: string; isToken?: boolean } = {}) {
  const random = new SeededRandom(1)
  random.bytes = () => Buffer.from(nonce, 'base64url')
  const sent: string[] = []
  const send = async (message: Buffer) => Buffer.from(answers[sent.push(String(message)) - 1]!)
  await logInWithScram(send, { ...user, ...more }, random)
  return sent
}

test('a client proves its password as in the example of the standard', async () => {
  expect(await logIn([challenge, signature])).toEqual([
    `n,,n=user,r=${nonce}`,
    `c=biws,r=${nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=${proof}`,
  ])
})

test('a name can have any characters, and a client can log in with a delegation token', async () => {
  const sent: string[] = []
  const send = async (message: Buffer) => {
    sent.push(String(message))
    throw new Error('enough')
  }
  const account = { ...user, user: 'a,b=c', isToken: true }
  await expect(logInWithScram(send, account, new SeededRandom(1))).rejects.toThrow('enough')
  expect(sent[0]).toMatch(/^n,,n=a=2Cb=3Dc,r=[^,]+,tokenauth=true$/)
})

test.each([
  ['does not know the password', [challenge, signature.replace('6', '7')], 'has not proved that it knows'],
  ['reports an error in place of its proof', [challenge, 'e=other-error'], 'has not proved that it knows'],
  ['answers another login', [challenge.replace(nonce, 'x')], 'nonce does not match'],
  ['adds nothing to the nonce', [`r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`], 'nonce does not match'],
  ['wants few iterations', [challenge.replace('4096', '1000')], 'requires 1000 iterations'],
  ['wants very many iterations', [challenge.replace('4096', '9000000')], 'requires 9000000 iterations'],
  ['speaks another language', ['hello'], 'invalid SCRAM response'],
])('a client does not trust a broker that %s', async (_, answers, reason) => {
  await expect(logIn(answers)).rejects.toThrow(reason)
})
