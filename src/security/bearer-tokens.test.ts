import { createLocalJWKSet, exportJWK, generateKeyPair, type JWTPayload, SignJWT, UnsecuredJWT } from 'jose'
import { beforeAll, describe, expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { type FindKey, type JwtRules, signedTokens, unsignedTokens } from './bearer-tokens.ts'
import { TokenError } from './sasl/oauth-bearer.ts'

const clock = new ManualClock()
const now = clock.wall() / 1_000
const claims = { sub: 'alice', iat: now - 10, exp: now + 100 }
const rules: JwtRules = {
  audiences: [],
  issuer: null,
  clockSkewSeconds: 30,
  nameClaim: 'sub',
  scopeClaim: 'scope',
}

describe('with keys', () => {
  let pair: Awaited<ReturnType<typeof generateKeyPair>>
  let findKey: FindKey

  beforeAll(async () => {
    pair = await generateKeyPair('ES256')
    findKey = createLocalJWKSet({
      keys: [{ ...(await exportJWK(pair.publicKey)), kid: 'one', alg: 'ES256' }],
    })
  })

  const sign = (payload: JWTPayload, key = pair.privateKey, kid = 'one') =>
    new SignJWT(payload).setProtectedHeader({ alg: 'ES256', kid }).sign(key)
  const check = (token: string, changes: Partial<JwtRules> = {}) =>
    signedTokens({ ...rules, ...changes }, findKey, clock)(token)

  test('accepts a signed token until it expires', async () => {
    const login = await check(await sign(claims))
    expect(login).toEqual({ user: 'alice', expiresAt: (now + 130) * 1_000 })
  })

  test('refuses a token without a signature, and one that is signed with a public key as the secret', async () => {
    await expect(check(new UnsecuredJWT(claims).encode())).rejects.toThrow(TokenError)
    const secret = Buffer.from(JSON.stringify(await exportJWK(pair.publicKey)))
    const forged = await new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: 'one' }).sign(secret)
    await expect(check(forged)).rejects.toThrow(TokenError)
  })

  test('refuses a signature by another key, and changed claims', async () => {
    const { privateKey } = await generateKeyPair('ES256')
    await expect(check(await sign(claims, privateKey))).rejects.toThrow(TokenError)
    await expect(check(await sign(claims, privateKey, 'two'))).rejects.toThrow(TokenError)
    const [header, , signature] = (await sign(claims)).split('.')
    const body = Buffer.from(JSON.stringify({ ...claims, sub: 'admin' })).toString('base64url')
    await expect(check(`${header}.${body}.${signature}`)).rejects.toThrow(TokenError)
  })

  test.each([
    ['an expired token', { ...claims, exp: now - 31 }],
    ['a token that is not valid yet', { ...claims, nbf: now + 31 }],
    ['a token without an end', { sub: 'alice', iat: now }],
    ['a token without a start', { sub: 'alice', exp: now + 100 }],
    ['a token without a name', { iat: now, exp: now + 100 }],
    ['a token with an empty name', { ...claims, sub: ' ' }],
    ['a token with a malformed scope', { ...claims, scope: [7] }],
  ])('refuses %s', async (_, payload) => {
    await expect(check(await sign(payload))).rejects.toThrow(TokenError)
  })

  test('allows for clocks that differ a little', async () => {
    const { expiresAt } = await check(await sign({ ...claims, exp: now - 29, nbf: now + 29 }))
    expect(expiresAt).toBe((now + 1) * 1_000)
  })

  test('accepts only the expected issuer and audience', async () => {
    const expected = { issuer: 'https://id.example', audiences: ['kafka', 'events'] }
    const good = { ...claims, iss: 'https://id.example', aud: ['events', 'web'] }
    expect((await check(await sign(good), expected)).user).toBe('alice')
    for (const bad of [claims, { ...good, iss: 'https://other.example' }, { ...good, aud: 'web' }])
      await expect(check(await sign(bad), expected)).rejects.toThrow(TokenError)
  })

  test('takes the name from another claim', async () => {
    const token = await sign({ ...claims, email: 'alice@example.org', scp: ['read', 'write'] })
    const { user } = await check(token, { nameClaim: 'email', scopeClaim: 'scp' })
    expect(user).toBe('alice@example.org')
  })
})

describe('for development', () => {
  const check = unsignedTokens(rules, clock)

  test('accepts a token without a signature', async () => {
    const token = new UnsecuredJWT({ sub: 'bob', exp: now + 0.5 }).encode()
    expect(await check(token)).toEqual({ user: 'bob', expiresAt: (now + 30.5) * 1_000 })
  })

  test('refuses expired and malformed tokens, and those with a signature', async () => {
    const expired = new UnsecuredJWT({ sub: 'bob', exp: now - 60 }).encode()
    const signed = await new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.alloc(32, 7))
    for (const token of [expired, signed, '', 'a.b.c', 'e30.e30.'])
      await expect(check(token)).rejects.toThrow(TokenError)
  })
})
