/** The routes under `/config`, `/mode` and `/contexts`. */
import type { Routes } from '../../router.ts'
import { COMPATIBILITY_LEVELS, REGISTRY_MODES, readConfig, type ScopeConfig } from '../state/config.ts'
import { RegistryError } from '../state/errors.ts'
import { optional, text } from '../state/fields.ts'
import { modeOf, ownConfigOf, ownModeOf, scopeConfigOf, subjectsWith } from '../state/queries.ts'
import { DEFAULT_CONTEXT } from '../state/subjects.ts'
import { type RegistryCall, type RegistryContext, type RegistryRoute, route } from './call.ts'

const OWN_MODES = REGISTRY_MODES.filter(mode => mode !== 'FORWARD')

const reader = ({ rights, scope }: RegistryCall) => rights.requireReader(scope)
const owner = ({ rights, scope }: RegistryCall) => rights.requireOwner(scope)
const administrator = ({ rights }: RegistryCall) => rights.requireAdministrator()

export const scopeRoutes: Routes<RegistryRoute> = {
  'GET /config': route(reader, describeConfig),
  'GET /config/:subject': route(reader, describeConfig),
  'PUT /config': route(owner, setConfig),
  'PUT /config/:subject': route(owner, setConfig),
  'DELETE /config': route(owner, deleteConfig),
  'DELETE /config/:subject': route(owner, deleteConfig),
  'GET /mode': route(reader, describeMode),
  'GET /mode/:subject': route(reader, describeMode),
  'PUT /mode': route(owner, setMode),
  'PUT /mode/:subject': route(owner, setMode),
  'DELETE /mode': route(owner, deleteMode),
  'DELETE /mode/:subject': route(owner, deleteMode),

  'GET /contexts': route('filtered', (call, { store }) =>
    store.read(async ({ state }) => {
      const visible = [DEFAULT_CONTEXT]
      const isVisible = (subject: string | undefined) => subject !== undefined && call.rights.maySee(subject)
      for (const context of state.contexts.from())
        if (call.rights.maySeeCluster || (await call.find(subjectsWith(state, '', context), isVisible)))
          visible.push(context)
      const prefix = call.query.get('contextPrefix') ?? ''
      return call.page(visible, context => (context.startsWith(prefix) ? [context] : []))
    }),
  ),

  'DELETE /contexts/:subject': route(administrator, call =>
    call.write({ kind: 'delete-context', context: contextNamed(call.parameters.subject!) }),
  ),
}

/** Returns the context that a path names as `.staging`, `staging` or `:.staging:`. */
export function contextNamed(text: string): string {
  const name = text.replace(/^:|:$/g, '')
  if (name.includes(':'))
    throw new RegistryError('BAD_REQUEST', `the context ${text} has a colon in its name`)
  return name.startsWith('.') ? name : `.${name}`
}

function describeConfig(call: RegistryCall, { store }: RegistryContext) {
  const { scope } = call
  return store.read(view => {
    const config = call.flag('defaultToGlobal') ? scopeConfigOf(view, scope) : ownConfigOf(view, scope)
    if (config) return config
    throw new RegistryError(
      'NO_CONFIG',
      `${scope} has no config of its own: add defaultToGlobal=true for the one that applies`,
    )
  })
}

/** A `PUT` calls the level `compatibility`, and all other requests `compatibilityLevel`. */
async function setConfig(call: RegistryCall) {
  const { scope } = call
  const fields = await call.fields()
  const wanted = optional(fields, 'compatibility', text)
  const level = COMPATIBILITY_LEVELS.find(level => level === wanted?.toUpperCase())
  if (wanted !== undefined && !level)
    throw new RegistryError(
      'INVALID_LEVEL',
      `compatibility is ${wanted}, but must be one of ${COMPATIBILITY_LEVELS.join(', ')}`,
    )
  const isSent = (name: string) => (name === 'compatibilityLevel' ? 'compatibility' : name) in fields
  const sent = Object.entries(readConfig({ ...fields, compatibilityLevel: level })).filter(([name]) =>
    isSent(name),
  )
  const changes = Object.fromEntries(sent.map(([name, value]) => [name, value ?? null]))
  if (changes.validateFields)
    throw new RegistryError(
      'NOT_PERMITTED',
      'this registry does not check reserved fields: remove validateFields',
    )
  const config = (await call.write({ kind: 'set-config', scope, changes })) as ScopeConfig
  return Object.fromEntries(
    Object.entries(config).map(([name, value]) => [
      name === 'compatibilityLevel' ? 'compatibility' : name,
      value,
    ]),
  )
}

function deleteConfig(call: RegistryCall) {
  return call.write({ kind: 'delete-config', scope: call.scope })
}

function describeMode(call: RegistryCall, { store }: RegistryContext) {
  const { scope } = call
  return store.read(({ state }) => {
    const mode = call.flag('defaultToGlobal') ? modeOf(state, scope) : ownModeOf(state, scope)
    if (mode) return { mode }
    throw new RegistryError(
      'NO_MODE',
      `${scope} has no mode of its own: add defaultToGlobal=true for the one that applies`,
    )
  })
}

async function setMode(call: RegistryCall) {
  const { scope } = call
  const fields = await call.fields()
  const wanted = optional(fields, 'mode', text)
  const mode = OWN_MODES.find(mode => mode === wanted?.toUpperCase())
  // Null removes the mode. A misspelled field must not do that.
  if (!mode && fields.mode !== null)
    throw new RegistryError(
      'INVALID_MODE',
      `mode is ${wanted ?? 'missing'}, but must be one of ${OWN_MODES.join(', ')}`,
    )
  if (mode === 'IMPORT') call.rights.requireAdministrator()
  await call.write({ kind: 'set-mode', scope, mode, isForced: call.flag('force') })
  return { mode: wanted ?? null }
}

function deleteMode(call: RegistryCall) {
  return call.write({ kind: 'delete-mode', scope: call.scope, isRecursive: call.flag('recursive') })
}
