/** Makes a module of each `@example` of the public API, so that the compiler can check it. */
import { entryPoints, membersOf } from '../../../scripts/api-reference/pages.ts'

/** The variables that the example of a member may use without creating them. */
const GIVEN = `
declare const broker: import('loggerhead').EmbeddedBroker
declare const cluster: import('loggerhead').EmbeddedCluster
declare const store: import('loggerhead/store').Store<string, string>`

/** Returns the code of each example, by a file name that says where it is from. */
export function docstringExamples(): Map<string, string> {
  const all = entryPoints()
  const declarations = all.flatMap(({ exports }) => exports.map(({ declaration }) => declaration))
  return new Map(
    declarations.flatMap(declaration =>
      [declaration, ...membersOf(declaration, all)].flatMap(item =>
        item.examples.map((code, index): [string, string] =>
          item === declaration
            ? [`${item.name}-${index + 1}.ts`, code]
            : [`${declaration.name}.${item.name}-${index + 1}.ts`, code + GIVEN],
        ),
      ),
    ),
  )
}
