/**
 * DescribeUserScramCredentials: returns with which mechanisms users can log in, but none of their secrets. If
 * the request names no users, returns all of them.
 */

import { ErrorCode, truncateMessage } from '../../protocol/errors.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { type Credentials, fingerprintOf } from '../../security/credentials.ts'
import { isSameSecret } from '../../security/hashes.ts'
import { handler } from '../dispatch/handler.ts'
import { mayManageAccess } from '../requests/access-management.ts'
import { budgetOf } from '../requests/metered-request.ts'

type Guesses = readonly { readonly mechanism: number; readonly fingerprint: Buffer }[]

export const describeUserScramCredentials = handler(DescribeUserScramCredentials, {
  versions: [0, 0],
  kind: 'query',
  async handle({ users }, context) {
    const { credentials } = context.broker.cluster.metadata
    const counts = new Map<string, number>()
    for (const { name } of users ?? []) counts.set(name, (counts.get(name) ?? 0) + 1)
    const names = counts.size > 0 ? counts.keys() : credentials.users
    // Nothing throttles these guesses, so they are only for those who could replace the password anyway.
    const guessing = mayManageAccess(context) ? users : null
    const guesses = new Map(guessing?.map(({ name, passwordGuesses }) => [name, passwordGuesses]))
    const results = await budgetOf(context).answerEach([...names], user =>
      counts.get(user)! > 1 ? repeated(user) : described(user, credentials, guesses.get(user)),
    )
    return { errorCode: ErrorCode.NONE, errorMessage: '', results }
  },
})

function described(user: string, credentials: Credentials, guesses?: Guesses | null) {
  const known = credentials.credentialsOf(user)
  if (!known) {
    const text = `Attempt to describe a user credential that does not exist: ${user}`
    return failed(user, ErrorCode.RESOURCE_NOT_FOUND, text)
  }
  const credentialInfos = Array.from(known, ([mechanism, credential]) => {
    const { iterations, salt } = credential
    const guess = guesses?.find(one => one.mechanism === mechanism)
    const isGuessed = guess !== undefined && isSameSecret(guess.fingerprint, fingerprintOf(credential))
    return { mechanism, iterations, ...(guesses && { salt, isGuessed }) }
  })
  credentialInfos.sort((a, b) => a.mechanism - b.mechanism)
  return { user, errorCode: ErrorCode.NONE, errorMessage: '', credentialInfos }
}

function repeated(user: string) {
  const text = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`
  return failed(user, ErrorCode.DUPLICATE_RESOURCE, text)
}

function failed(user: string, errorCode: number, text: string) {
  return { user, errorCode, errorMessage: truncateMessage(text), credentialInfos: [] }
}
