/**
 * Checks the signature of a form, and the policy that it signs.
 *
 * Invariants:
 * - A condition of the policy names each field that has an effect, and the bucket.
 * - While `KeyLookup.isOpen`, every signature is taken, but the policy still holds.
 */
import * as v from 'valibot'
import { s3Error } from '../../state/errors.ts'
import type { KeyLookup } from './access-keys.ts'
import { credentialOf, isSameSignature, requireKey, S3_ANONYMOUS, signV2, signV4, V4 } from './signing.ts'

type Fields = ReadonlyMap<string, string>

const NEEDS_NO_CONDITION = /^(?:policy|x-amz-signature|signature|awsaccesskeyid|x-ignore-.*)$/

const word = (...words: string[]) => v.pipe(v.string(), v.toLowerCase(), v.picklist(words))
const Text = v.pipe(v.union([v.string(), v.number()]), v.transform(String))
const Size = v.pipe(Text, v.digits(), v.transform(Number))
const Policy = v.strictObject({
  expiration: v.pipe(v.string(), v.regex(/^[\d-]{10}T[\d:.]+Z$/), v.transform(Date.parse), v.number()),
  conditions: v.array(
    v.union([
      v.strictTuple([word('content-length-range'), Size, Size]),
      v.strictTuple([word('eq', 'starts-with'), v.pipe(v.string(), v.startsWith('$')), Text]),
      v.pipe(
        v.unknown(),
        v.check(one => !Array.isArray(one)),
        v.record(v.string(), Text),
        v.minEntries(1),
      ),
    ]),
  ),
})

/** Returns the user who has signed a form, or undefined if it has no policy and no signature. */
export function authenticateForm(fields: Fields, keys: KeyLookup): string | undefined {
  const field = (name: string) => fields.get(name) ?? ''
  const [policy, isV2] = [field('policy'), fields.has('awsaccesskeyid')]
  const signature = field(isV2 ? 'signature' : 'x-amz-signature')
  if (!policy && !signature) return undefined
  const credential = credentialOf(field('x-amz-credential'), field('x-amz-date'))
  if (!policy || !signature || !(isV2 || (credential && field('x-amz-algorithm') === V4))) {
    const names = 'policy, x-amz-algorithm, x-amz-credential, x-amz-date and x-amz-signature'
    throw s3Error('InvalidArgument', `A signed form requires valid values for ${names}.`)
  }
  if (keys.isOpen) return S3_ANONYMOUS
  const accessKeyId = isV2 ? field('awsaccesskeyid') : credential!.accessKeyId
  const { user, secret } = requireKey(keys, accessKeyId, field('x-amz-security-token'))
  const expected = isV2 ? signV2(secret, Buffer.from(policy)) : signV4(secret, credential!.scope, policy)
  if (!isSameSignature(expected, signature)) throw s3Error('SignatureDoesNotMatch')
  return user
}

/** Throws unless the fields, with `bucket`, fit their policy. Returns the sizes that it allows the file. */
export function checkPolicy(fields: Fields, nowMs: number): { bytesMin: number; bytesMax: number } {
  const sizes = { bytesMin: 0, bytesMax: Number.POSITIVE_INFINITY }
  if (!fields.get('policy')) return sizes
  const { expiration, conditions } = policyOf(fields.get('policy')!)
  const denied = (reason: string) => s3Error('AccessDenied', `Invalid according to Policy: ${reason}`)
  if (nowMs > expiration) throw denied('Policy expired.')
  const unnamed = new Set([...fields.keys()].filter(name => !NEEDS_NO_CONDITION.test(name)))
  const check = (operator: string, name: string, wanted: string) => {
    const value = fields.get(name) ?? ''
    // A browser takes the last type of a list, so `image/png,text/html` must not pass as an image.
    const values = name === 'content-type' ? value.split(/, */) : [value]
    if (operator === 'eq' ? value !== wanted : !values.every(one => one.startsWith(wanted)))
      throw denied(`Policy Condition failed: ${JSON.stringify([operator, `$${name}`, wanted])}`)
    unnamed.delete(name)
  }
  for (const condition of conditions) {
    if (!Array.isArray(condition))
      for (const [name, wanted] of Object.entries(condition)) check('eq', name.toLowerCase(), wanted)
    else if (typeof condition[1] === 'string')
      check(condition[0], condition[1].slice(1).toLowerCase(), String(condition[2]))
    else {
      sizes.bytesMin = Math.max(sizes.bytesMin, condition[1])
      sizes.bytesMax = Math.min(sizes.bytesMax, Number(condition[2]))
    }
  }
  if (unnamed.size > 0) throw denied(`Extra input fields: ${[...unnamed].join(', ')}`)
  return sizes
}

function policyOf(base64: string): v.InferOutput<typeof Policy> {
  // Amazon's policies may escape a dollar sign, which JSON does not allow.
  const text = String(Buffer.from(base64, 'base64')).replace(/\\./g, pair => (pair === '\\$' ? '$' : pair))
  try {
    const parsed = JSON.parse(text)
    // If the signer has not escaped a file's name, that name could replace conditions by repeating a member.
    if (memberCountOf(text) === memberCountOf(JSON.stringify(parsed))) return v.parse(Policy, parsed)
  } catch {
    // refused below
  }
  throw s3Error('InvalidPolicyDocument', 'The policy must be JSON with one expiration and valid conditions.')
}

function memberCountOf(json: string): number {
  return json.replace(/"(?:[^"\\]|\\.)*"|[^:]/g, '').length
}
