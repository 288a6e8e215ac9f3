// Resolves the import of `loggerhead` to the build of this checkout. Programs in this folder can therefore
// import the package by its name, as an application does.
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { currentBuild } from '../../scripts/current-build.ts'

const dist = currentBuild()

registerHooks({
  resolve(specifier, context, next) {
    const [name, entry = 'index'] = specifier.split('/')
    return next(name === 'loggerhead' ? pathToFileURL(`${dist}/${entry}.js`).href : specifier, context)
  },
})
