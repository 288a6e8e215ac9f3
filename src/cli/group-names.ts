/** Finds the groups named on a command line. The error for an unknown group suggests similar names. */
import { didYouMean } from '../base/did-you-mean.ts'
import { describeGroup, type GroupDetails, listGroups } from '../client/groups.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { KafkaError } from '../protocol/errors.ts'
import { InputError } from './failure.ts'
import { noMatchText, parseExpression } from './topic-names.ts'

/** Returns a group, or undefined if it does not exist. */
export async function findGroup(client: KafkaClient, name: string): Promise<GroupDetails | undefined> {
  try {
    return await describeGroup(client, name)
  } catch (error) {
    if (error instanceof KafkaError && error.error === 'GROUP_ID_NOT_FOUND') return undefined
    throw error
  }
}

/** Returns the group, or throws an error that suggests similar names. */
export async function requireGroup(client: KafkaClient, name: string): Promise<GroupDetails> {
  return (await findGroup(client, name)) ?? unknownGroup(client, name)
}

export async function unknownGroup(client: KafkaClient, name: string): Promise<never> {
  const groups = await listGroups(client)
  const close = didYouMean(
    name,
    groups.map(({ group }) => group),
  )
  throw new InputError(`there is no group ${name}${close}`)
}

/** Returns the names of the groups that match any of the regular expressions. Throws if there is none. */
export async function matchingGroups(client: KafkaClient, expressions: readonly string[]): Promise<string[]> {
  const patterns = expressions.map(parseExpression)
  const names = (await listGroups(client)).map(({ group }) => group)
  const found = names.filter(name => patterns.some(pattern => pattern.test(name)))
  if (found.length === 0) throw new InputError(noMatchText('group', expressions))
  return found
}
