/**
 * Alters settings for AlterConfigs and IncrementalAlterConfigs. Returns one result for each resource, in the
 * order of the request.
 */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import type { StoredConfigs } from '../../cluster/metadata/resource-configs.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf, type Principal } from '../../security/authorizer.ts'
import type { ConfigAlteration, ConfigAlterations } from '../../settings/config-alterations.ts'
import { DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC } from '../../settings/group-settings.ts'
import type { Users } from '../authentication/users.ts'
import { isAllowedOnTopic, isGrantedOnNamedTopic } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { repeatedIn } from '../requests/repeated-partitions.ts'
import type { RequestContext } from '../requests/request-context.ts'
import { type WireError, wireErrorOf } from '../requests/wire-error.ts'

type AlterationContext = RequestContext<{ readonly alterations: ConfigAlterations; readonly users: Users }>

export interface AlterationResponse extends WireError {
  resourceType: number
  resourceName: string
}

export async function alterEach(
  alterations: readonly ConfigAlteration[],
  validateOnly: boolean,
  context: AlterationContext,
): Promise<AlterationResponse[]> {
  const repeated = repeatedIn(alterations.map(keyOf))
  const answers: AlterationResponse[] = []
  for (const alteration of alterations) {
    const isRepeated = repeated.has(keyOf(alteration))
    answers.push(await answer(alteration, isRepeated, validateOnly, context))
    await budgetOf(context).pause()
  }
  return answers
}

async function answer(
  alteration: ConfigAlteration,
  isRepeated: boolean,
  validateOnly: boolean,
  context: AlterationContext,
): Promise<AlterationResponse> {
  const { resourceType, resourceName } = alteration
  try {
    if (isRepeated) throw new KafkaError('INVALID_REQUEST', 'Each resource must appear at most once.')
    await context.broker.alterations.alter(alteration, validateOnly, (present, wanted) => ({
      owner: ownerOf(context.session.user),
      runAs:
        resourceType === ConfigResourceCode.GROUP
          ? deadLetterUserOf(alteration, present, wanted, context)
          : undefined,
    }))
    return { errorCode: 0, errorMessage: null, resourceType, resourceName }
  } catch (error) {
    return { ...wireErrorOf(error, context.broker), resourceType, resourceName }
  }
}

function keyOf({ resourceType, resourceName }: ConfigAlteration): string {
  return `${resourceType}:${resourceName}`
}

/**
 * Returns the user with whose rights a group's dead letters are written from now on: the last one who has
 * decided where they go or what they contain. A change of other settings lends nobody's rights to that
 * decision.
 */
function deadLetterUserOf(
  { operations }: ConfigAlteration,
  present: StoredConfigs,
  wanted: ReadonlyMap<string, string>,
  context: AlterationContext,
): Principal | undefined {
  const { user, userId, clientHost: host } = context.session
  const caller = { user, host, userId: userId ?? context.broker.users.idOf(user) }
  const isChanged = (setting: string) => wanted.get(setting) !== present.value.get(setting)
  const isNamed = (setting: string) => operations?.some(({ name }) => name === setting)
  const topic = wanted.get(DEAD_LETTER_TOPIC)
  if (!isChanged(DEAD_LETTER_TOPIC) && !isChanged(DEAD_LETTER_COPIES)) {
    // Setting the same topic again is how another user takes over.
    const takesOver =
      topic && isNamed(DEAD_LETTER_TOPIC) && isAllowedOnTopic(context, AclOperation.WRITE, topic)
    return takesOver ? caller : present.runAs
  }
  if (!topic) return isChanged(DEAD_LETTER_COPIES) ? caller : present.runAs
  if (!isGrantedOnNamedTopic(context, AclOperation.WRITE, topic))
    throw new KafkaError(
      'TOPIC_AUTHORIZATION_FAILED',
      `${DEAD_LETTER_TOPIC} requires WRITE permission on topic ${topic}`,
    )
  // Otherwise a user without READ could turn copies on, and wait until an administrator names a topic.
  const inheritsCopies =
    isNamed(DEAD_LETTER_COPIES) === false && /true/i.test(wanted.get(DEAD_LETTER_COPIES) ?? '')
  if (inheritsCopies && context.broker.authorizer && (present.runAs?.user ?? user) !== user)
    throw new KafkaError(
      'INVALID_CONFIG',
      `another user set ${DEAD_LETTER_COPIES}=true, and the copies would use your permissions: set it to true or false in the same request`,
    )
  return caller
}
