/** The program that runs before all other code of the command, in each of its processes and threads. */
export { inheritBuild, pinBuild } from './base/node/build/pin-build.ts'
