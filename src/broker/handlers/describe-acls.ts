/** DescribeAcls: returns the access rules that match a filter, by the resources to which they apply. */
import { ErrorCode } from '../../protocol/errors.ts'
import { DescribeAcls } from '../../protocol/messages/describe-acls.ts'
import { AclOperation } from '../../security/acl.ts'
import { matchesAcl } from '../../security/acl-filter.ts'
import { handler } from '../dispatch/handler.ts'
import { aclFilterOf, requireAclRight } from '../requests/acl-requests.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const describeAcls = handler(DescribeAcls, {
  versions: [1, 3],
  kind: 'query',
  handle(request, context) {
    const { broker } = context
    try {
      requireAclRight(context, AclOperation.DESCRIBE)
      const filter = aclFilterOf(request)
      const found = broker.cluster.metadata.acls.all.filter(acl => matchesAcl(filter, acl))
      const byResource = Map.groupBy(found, ({ resourceType, patternType, resourceName }) =>
        JSON.stringify([resourceType, patternType, resourceName]),
      )
      return {
        errorCode: ErrorCode.NONE,
        errorMessage: '',
        resources: Array.from(byResource.values(), rules => ({
          ...rules[0]!,
          acls: rules.map(({ permission, ...rule }) => ({ ...rule, permissionType: permission })),
        })),
      }
    } catch (error) {
      return { ...wireErrorOf(error, broker), resources: [] }
    }
  },
})
