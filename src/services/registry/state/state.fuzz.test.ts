/**
 * Plays random commands on a log in memory, and compacts that log in random ways.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { casesByEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import type { Random } from '../../../base/random.ts'
import { decide, type RegistryCommand } from './decisions.ts'
import { FIXED_LIMITS, REGISTRY_LIMITS, RegistryError, type RegistryLimits } from './errors.ts'
import type { SchemaAnalyzer } from './matching.ts'
import { type RegistryRecord, registryRecords } from './records.ts'
import { type LoggedText, RegistryState } from './state.ts'

const SUBJECTS = ['a', 'b', ':.c:a']
const limits = Object.fromEntries(
  Object.keys({ ...REGISTRY_LIMITS, ...FIXED_LIMITS }).map(name => [name, 1e6]),
) as RegistryLimits
/** Any text is a schema here, and compatible with all others. The formats have tests of their own. */
const analyzer: SchemaAnalyzer = {
  prepare: async ({ definition: { schema } }) => ({ text: schema, identity: schema }),
  identify: async ({ definition }) => definition.schema,
  compare: async () => undefined,
}

function commandOf(random: Random, state: RegistryState): RegistryCommand {
  const below = (end: number) => random.u32() % end
  const subject = SUBJECTS[below(SUBJECTS.length)]!
  const version = state.versionsOf(subject)[below(3)]?.version ?? 1
  const references = below(4) === 0 ? [{ name: 'r', subject: 'b', version: 1 + below(2) }] : undefined
  const definition = { schemaType: 'AVRO', schema: `s${below(5)}`, references }
  const isImport = state.modes.get(subject) === 'IMPORT'
  // An import may name a deleted id on purpose, so this one names only new ones.
  const numbers = isImport
    ? { id: state.nextId(subject.length > 1 ? '.c' : '.'), version: 1 + below(5) }
    : { id: undefined, version: undefined }
  const commands: RegistryCommand[] = [
    ...Array<RegistryCommand>(4).fill({
      kind: 'register',
      subject,
      definition,
      normalizes: false,
      ...numbers,
    }),
    ...[true, false].flatMap((isPermanent): RegistryCommand[] => [
      { kind: 'delete-version', subject, version, isPermanent },
      { kind: 'delete-subject', subject, isPermanent },
    ]),
    { kind: 'set-config', scope: subject, changes: { compatibilityLevel: below(2) ? 'FULL' : 'NONE' } },
    { kind: 'set-mode', scope: subject, mode: below(2) ? 'IMPORT' : 'READWRITE', isForced: below(2) === 0 },
  ]
  return commands[below(commands.length)]!
}

/** Spells a key as an old version of Confluent's registry did. */
const respell = (key: string) => JSON.stringify({ subject: undefined, ...JSON.parse(key), magic: 0 })

/**
 * Removes some records that a later one with the same key replaces, and then some lone tombstones.
 */
function compact(random: Random, log: readonly LoggedText[]): LoggedText[] {
  const end = random.u32() % (log.length + 1)
  const lastOffsets = new Map(log.slice(0, end).map(({ key, offset }) => [key, offset]))
  return log.filter(
    ({ key, value, offset }) =>
      offset >= end || (offset === lastOffsets.get(key) && (value !== null || random.u32() % 2 === 0)),
  )
}

function replay(log: readonly LoggedText[]): RegistryState {
  const state = new RegistryState()
  for (const record of log) expect(state.apply(record)).toBeUndefined()
  return state
}

function describe(state: RegistryState) {
  const versions = [...state.subjects.from()].flatMap(subject => state.versionsOf(subject))
  return {
    versions: versions.map(version => {
      const { subject, version: number, deletion, schema } = version
      return [
        subject,
        number,
        deletion,
        schema.id,
        schema.definition,
        [...state.referrersOf(version)].map(({ id }) => id).sort(),
      ]
    }),
    nextIds: ['.', '.c'].map(context => state.nextId(context)),
    rest: [
      state.configs,
      state.modes,
      [...state.contexts.from()],
      state.bytes,
      state.countLive(),
      state.deleted.size,
    ],
  }
}

test('the state is the same after any compaction, and no id gets a second schema', () =>
  forEachSeed(casesByEffort({ quick: 20, ci: 500, long: 20_000 }), async seed => {
    const random = new SeededRandom(seed)
    const [state, log, meanings] = [new RegistryState(), [] as LoggedText[], new Map<string, string>()]
    const append = ({ key, value }: RegistryRecord) => {
      log.push({
        key: value !== null && !key.includes('NOOP') && random.u32() % 4 === 0 ? respell(key) : key,
        value,
        offset: log.length,
        timestamp: 0,
      })
      state.apply(log.at(-1)!)
    }
    for (let step = 0; step < 80; step++) {
      const decision = await decide(
        { state, limits, defaultLevel: 'NONE', analyzer, pause: () => undefined },
        commandOf(random, state),
      ).catch(error => {
        if (!(error instanceof RegistryError)) throw error
      })
      for (const record of decision?.records ?? []) append(record)
      for (const { schema } of SUBJECTS.flatMap(subject => state.versionsOf(subject))) {
        const name = `${schema.context} ${schema.id}`
        expect(meanings.get(name) ?? schema.guid).toBe(schema.guid)
        meanings.set(name, schema.guid)
      }
      if (step % 8 === 7) expect(describe(replay(compact(random, log)))).toEqual(describe(state))
    }
  }))

test('a context beyond the limit is refused', async () => {
  const state = new RegistryState()
  const view = { state, limits: { ...limits, contextsMax: 1 }, defaultLevel: 'NONE', analyzer } as const
  const definition = { schemaType: 'AVRO', schema: 's' }
  let offset = 0
  const register = async (subject: string) => {
    const { records } = await decide(
      { ...view, pause: () => undefined },
      { kind: 'register', subject, definition, normalizes: false, id: undefined, version: undefined },
    )
    for (const record of [...records]) state.apply({ ...record, offset: offset++, timestamp: 0 })
  }
  for (const subject of ['a', ':.one:a', ':.one:b']) await register(subject)
  await expect(register(':.two:a')).rejects.toThrow('the registry has 1 contexts, and the limit is 1')
})

test('ids jump past those that a restore has lost, and further after a later restore of the same backup', () => {
  const kept = {
    ...registryRecords.schema('a', 1, 5, { schemaType: 'AVRO', schema: 's' }, false),
    offset: 0,
    timestamp: 0,
  }
  const restoredAt = (timestamp: number) => replay([kept, { key: null, value: null, offset: 1e9, timestamp }])
  const [first, second] = [Date.UTC(2027, 0, 1), Date.UTC(2027, 0, 2)].map(restoredAt) as [
    RegistryState,
    RegistryState,
  ]
  expect(first.nextId('.')).toBeGreaterThan(1e8)
  expect(first.nextId('.new')).toBe(first.nextId('.'))
  expect(second.nextId('.') - first.nextId('.')).toBe(86_400)
})
