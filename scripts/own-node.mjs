/** The path of the Node that is installed with the dependencies. */
import { fileURLToPath } from 'node:url'

const name = process.platform === 'win32' ? 'node.exe' : 'node'

// The entry in `node_modules/.bin` is a batch file on Windows, which only a shell can start.
export const ownNode = fileURLToPath(new URL(`../node_modules/node/bin/${name}`, import.meta.url))
