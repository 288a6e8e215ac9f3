/** Creates, lists and deletes the access keys of the S3 API. */

import { CreateAccessKey } from '../../protocol/messages/create-access-key.ts'
import { DeleteAccessKey } from '../../protocol/messages/delete-access-key.ts'
import { ListAccessKeys } from '../../protocol/messages/list-access-keys.ts'
import { requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** Without a user, the key is for the one who has logged in. */
export async function createAccessKey(client: KafkaClient, user?: string) {
  const controller = await client.toController()
  const response = await controller.request(CreateAccessKey, { user: user ?? null })
  requireSuccess(response.errorCode, response.errorMessage)
  return { accessKeyId: response.accessKeyId, secretAccessKey: response.secretAccessKey, user: response.user }
}

/** Returns the keys that the user may see, the oldest first. */
export async function listAccessKeys(client: KafkaClient) {
  const { errorCode, keys } = await client.ask(ListAccessKeys, {})
  requireSuccess(errorCode)
  return keys.toSorted((a, b) => a.createdAt - b.createdAt)
}

export async function deleteAccessKey(client: KafkaClient, accessKeyId: string): Promise<void> {
  const controller = await client.toController()
  const { errorCode, errorMessage } = await controller.request(DeleteAccessKey, { accessKeyId })
  requireSuccess(errorCode, errorMessage)
}
