/** Defines the settings of a node as its checks see them. `Config` runs them, so they cannot import it. */
import type { EffectiveName, SettingsReader, SettingsTable, SettingValueOf } from './broker-settings.ts'
import type { ListenerConfig } from './listeners.ts'
import type { QuorumConfig } from './quorum.ts'

export interface StartupSettings extends SettingsReader {
  readonly table: SettingsTable
  readonly given: ReadonlyMap<string, Readonly<Record<'name' | 'text' | 'origin', string>>>
  readonly listeners: readonly ListenerConfig[]
  readonly quorum: QuorumConfig | null
  readonly logDirs: readonly string[]
  valueFor<N extends EffectiveName>(listener: string, name: N): SettingValueOf<N>
  /** Returns whether the user has chosen the value. */
  isChosen(name: string): boolean
  /** Returns the source of a value, or undefined if it is the default. */
  origin(name: string): string | undefined
}
