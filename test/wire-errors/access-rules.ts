/** The error codes that access rules cause. */
import { DeleteGroups } from '../../src/protocol/messages/delete-groups.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeAcls } from '../../src/protocol/messages/describe-acls.ts'
import type { WireError } from './environment.ts'

const everything = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}
const withRules = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const

export const accessRuleErrors: readonly WireError[] = [
  {
    error: 'SECURITY_DISABLED',
    when: 'a client asks for access rules, and the broker checks none',
    make: async stage => (await stage.start())(DescribeAcls, 3, everything),
  },
  {
    error: 'TOPIC_AUTHORIZATION_FAILED',
    when: 'no rule allows what a client does with a topic',
    make: async stage =>
      (await stage.start(withRules))(DeleteTopics, 4, { topicNames: ['t'], timeoutMs: 1_000 }),
  },
  {
    error: 'GROUP_AUTHORIZATION_FAILED',
    when: 'no rule allows what a client does with a group',
    make: async stage => (await stage.start(withRules))(DeleteGroups, 1, { groupsNames: ['g'] }),
  },
]
