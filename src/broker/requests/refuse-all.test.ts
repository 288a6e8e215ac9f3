import { expect, test } from 'vitest'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { refuseAll } from './refuse-all.ts'

const timeout = { errorCode: 7, errorMessage: 'too late' }

test('each access rule of a request gets the error, although the response does not name the rules', () => {
  expect(refuseAll(CreateAcls, { creations: [{}, {}] }, { version: 3 }, timeout)).toMatchObject({
    results: [timeout, timeout],
  })
  expect(refuseAll(DeleteAcls, { filters: [{}] }, { version: 3 }, timeout)).toMatchObject({
    filterResults: [{ ...timeout, matchingAcls: [] }],
  })
})

test('each user whose password was to be set or deleted gets the error once', () => {
  const request = { deletions: [{ name: 'ann' }, { name: 'ann' }], upsertions: [{ name: 'bob' }] }
  expect(refuseAll(AlterUserScramCredentials, request, { version: 0 }, timeout)).toEqual({
    results: ['ann', 'bob'].map(user => ({ user, ...timeout })),
  })
})
