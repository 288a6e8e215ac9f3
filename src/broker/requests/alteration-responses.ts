/**
 * Alters settings for AlterConfigs and IncrementalAlterConfigs. Returns one result for each resource, in the
 * order of the request.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { BrokerContext } from '../context.ts'
import type { Alteration } from '../settings/alter.ts'
import { type WireError, wireErrorOf } from './wire-error.ts'

export interface AlterationResponse extends WireError {
  resourceType: number
  resourceName: string
}

export async function alterEach(
  alterations: readonly Alteration[],
  validateOnly: boolean,
  broker: BrokerContext,
): Promise<AlterationResponse[]> {
  const counts = new Map<string, number>()
  for (const alteration of alterations) {
    const key = keyOf(alteration)
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }
  const answers: AlterationResponse[] = []
  for (const alteration of alterations) {
    const isRepeated = counts.get(keyOf(alteration))! > 1
    answers.push(await answer(alteration, isRepeated, validateOnly, broker))
  }
  return answers
}

async function answer(
  alteration: Alteration,
  isRepeated: boolean,
  validateOnly: boolean,
  broker: BrokerContext,
): Promise<AlterationResponse> {
  const { resourceType, resourceName } = alteration
  try {
    if (isRepeated) throw new KafkaError('INVALID_REQUEST', 'Each resource must appear at most once.')
    await broker.alterations.alter(alteration, validateOnly)
    return { errorCode: 0, errorMessage: null, resourceType, resourceName }
  } catch (error) {
    return { ...wireErrorOf(error, broker), resourceType, resourceName }
  }
}

function keyOf({ resourceType, resourceName }: Alteration): string {
  return `${resourceType}:${resourceName}`
}
