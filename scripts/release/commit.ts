/** Checks that the checkout is a commit that can be released under the version in package.json. */
import { outputOf, version } from './release.ts'

/** Returns the hash of the commit. Throws with everything that speaks against it. */
export function checkCommit(): string {
  const problems: string[] = []
  if (outputOf('git', ['status', '--porcelain']) !== '') problems.push('some changes are not committed')
  const head = outputOf('git', ['rev-parse', 'HEAD'])
  const isTagged = outputOf('git', ['tag', '--list', `v${version}`]) !== ''
  if (isTagged && outputOf('git', ['rev-list', '-1', `v${version}`]) !== head)
    problems.push(`v${version} is the tag of another commit; set a new version`)
  try {
    // The build copies some of the dependencies for development into the package.
    outputOf('npm', ['audit'])
  } catch (error) {
    problems.push((error as Error).message)
  }
  if (problems.length > 0) throw new Error(problems.join('\n'))
  return `${head} is version ${version}`
}
