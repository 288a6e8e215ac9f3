/**
 * Throws while it is loaded if Node is too old for the package. The bundler makes this module the first
 * import of every entry point, so no other code fails before it with a message that says less.
 *
 * Node parses and links all static imports before it runs any. So these must use only syntax and named
 * imports that Node 18 has. `npm run release` loads every entry point with old versions of Node.
 */
const { node, bun, deno } = process.versions
const [major = 0, minor = 0] = node.split('.').map(Number)

// Bun and Deno report a version of Node too, but it does not say what they support.
if (!bun && !deno && (major < 22 || (major === 22 && minor < 22)))
  throw new Error(`loggerhead requires Node 22.22 or newer; this is ${process.version}`)
