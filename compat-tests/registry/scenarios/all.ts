/** Lists the scenarios in the order in which they play, and reads everything that they leave behind. */
import { type Exchange, type Scenarios, Session } from '../session.ts'
import { formats } from './formats.ts'
import { requests } from './requests.ts'
import { configs, contexts, last, modes } from './settings.ts'
import { versions } from './versions.ts'

export const scenarios: Scenarios = {
  ...requests,
  ...versions,
  ...formats,
  ...configs,
  ...modes,
  ...contexts,
  ...last,
}

/** Plays all scenarios on an empty registry, and returns their exchanges by title. */
export async function playAll(urls: readonly string[]): Promise<Record<string, Exchange[]>> {
  const played: Record<string, Exchange[]> = {}
  for (const [title, play] of Object.entries(scenarios)) {
    const session = new Session(urls)
    await play(session)
    played[title] = session.exchanges
  }
  return played
}

/** Reads all that a registry holds. */
export async function survey(url: string): Promise<Exchange[]> {
  const registry = new Session([url])
  await registry.get('/config', '/mode', '/contexts', '/subjects')
  for (const subject of await registry.send<string[]>('GET', '/subjects?deleted=true')) {
    const name = encodeURIComponent(subject)
    await registry.get(`/config/${name}`, `/mode/${name}`)
    for (const version of await registry.send<number[]>('GET', `/subjects/${name}/versions?deleted=true`)) {
      const path = `/subjects/${name}/versions/${version}`
      const { id } = await registry.send<{ id: number }>('GET', `${path}?deleted=true`)
      await registry.get(`${path}/referencedby`, `/schemas/ids/${id}/versions?subject=${name}&deleted=true`)
    }
  }
  return registry.exchanges
}
