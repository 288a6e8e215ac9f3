/**
 * DescribeUserScramCredentials: returns with which mechanisms users can log in, but none of their secrets. If
 * the request names no users, returns all of them.
 */

import { ErrorCode, truncateMessage } from '../../protocol/errors.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import type { Credentials } from '../../security/credentials.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const describeUserScramCredentials = handler(DescribeUserScramCredentials, {
  versions: [0, 0],
  kind: 'query',
  async handle({ users }, context) {
    const { credentials } = context.broker.cluster.metadata
    const counts = new Map<string, number>()
    for (const { name } of users ?? []) counts.set(name, (counts.get(name) ?? 0) + 1)
    const names = counts.size > 0 ? counts.keys() : credentials.users
    const results = await budgetOf(context).answerEach([...names], user =>
      counts.get(user)! > 1 ? repeated(user) : described(user, credentials),
    )
    return { errorCode: ErrorCode.NONE, errorMessage: '', results }
  },
})

function described(user: string, credentials: Credentials) {
  const known = credentials.credentialsOf(user)
  if (!known) {
    const text = `Attempt to describe a user credential that does not exist: ${user}`
    return failed(user, ErrorCode.RESOURCE_NOT_FOUND, text)
  }
  const credentialInfos = Array.from(known, ([mechanism, { iterations }]) => ({ mechanism, iterations }))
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
