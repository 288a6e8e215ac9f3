/**
 * Serves the four APIs that describe groups. A small request can name many large groups, so each counts
 * towards the request's budget.
 */

import { ErrorCode, KafkaError, truncateMessage } from '../../protocol/errors.ts'
import type { DescribedGroup, DescribeGroups } from '../../protocol/messages/describe-groups.ts'
import { RequestBudget } from '../../protocol/request-budget.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { appendErrorCode } from '../runtime.ts'
import { describeConsumerGroup } from './consumer/consumer-requests.ts'
import { notFoundText } from './group.ts'
import type { GroupPartition } from './group-partition.ts'
import { describeShareGroup } from './share/share-requests.ts'
import { describeStreamsGroup } from './streams/streams-requests.ts'

/** The fields that the APIs for one type of group return for a group with an error. */
export const BLANK_DESCRIPTION = {
  groupState: '',
  groupEpoch: 0,
  assignmentEpoch: 0,
  members: [],
  topology: null,
}
export const BLANK_CONSUMER_DESCRIPTION = { ...BLANK_DESCRIPTION, assignorName: '' }

export class GroupDescriber {
  readonly #require: (groupId: string) => GroupPartition

  /** `require` returns the coordinator of a group, or throws the client's error. */
  constructor(require: (groupId: string) => GroupPartition) {
    this.#require = require
  }

  async classic(
    request: RequestOf<typeof DescribeGroups>,
    { version }: { readonly version: number },
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof DescribeGroups>> {
    return {
      groups: await budget.answerEach(request.groups, groupId => this.#describeGroup(groupId, version)),
    }
  }

  consumer(groupIds: readonly string[], budget = new RequestBudget()) {
    return this.#describeEach(groupIds, describeConsumerGroup, BLANK_CONSUMER_DESCRIPTION, budget)
  }

  share(groupIds: readonly string[], budget = new RequestBudget()) {
    return this.#describeEach(groupIds, describeShareGroup, BLANK_CONSUMER_DESCRIPTION, budget)
  }

  streams(groupIds: readonly string[], withDescription = false, budget = new RequestBudget()) {
    const describe = (partition: GroupPartition, id: string) =>
      describeStreamsGroup(partition, id, withDescription)
    return this.#describeEach(groupIds, describe, BLANK_DESCRIPTION, budget)
  }

  #describeEach<Described, Blank>(
    groupIds: readonly string[],
    describe: (partition: GroupPartition, groupId: string) => Described,
    blank: Blank,
    budget: RequestBudget,
  ) {
    return budget.answerEach(groupIds, groupId => {
      try {
        if (groupId === '') throw new KafkaError('INVALID_GROUP_ID', 'The group id is empty.')
        return describe(this.#require(groupId), groupId)
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        return { ...blank, groupId, errorCode: error.code, errorMessage: error.message }
      }
    })
  }

  #describeGroup(groupId: string, version: number): DescribedGroup {
    const nothing = { groupId, groupState: '', protocolType: '', protocolData: '', members: [] }
    try {
      const entry = this.#require(groupId).find(groupId)
      // From version 6 on, the response can send the client to the API for the group's type.
      const isShown = entry && (entry.group.type === 'classic' || version < 6)
      if (isShown) return { errorCode: ErrorCode.NONE, groupId, ...entry.group.describe() }
      const dead = { ...nothing, groupState: 'Dead' }
      if (version < 6) return { ...dead, errorCode: ErrorCode.NONE }
      const errorMessage = truncateMessage(notFoundText(groupId, 'classic', entry?.group))
      return { ...dead, errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
    } catch (error) {
      return { ...nothing, errorCode: appendErrorCode(error) }
    }
  }
}
