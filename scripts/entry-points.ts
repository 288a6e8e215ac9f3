/**
 * Lists the files of `src` at which a program begins. The bundles, the type declarations and the tests of the
 * package all follow these lists.
 *
 * To add an entry point for users, write `src/NAME.ts`, and add `./NAME` to `exports` in package.json.
 */
import manifest from '../package.json' with { type: 'json' }

/** What users import. One with the condition `require` is also built as CommonJS. */
export const entryPoints = Object.entries(manifest.exports)
  .filter(([subpath]) => !subpath.endsWith('.json'))
  .map(([subpath, conditions]) => ({
    name: subpath.slice('./'.length) || 'index',
    specifier: manifest.name + subpath.slice('.'.length),
    hasCommonjs: Object.hasOwn(conditions as object, 'require'),
  }))

/** The package's own programs that share their files with the ES modules of the entry points. */
export const programs = ['cli/main', 'broker-thread', 'schema-worker']

/** The package's own programs that need little code. Each is one file with a copy of what it imports. */
export const standalonePrograms = ['worker', 'build-loader']
