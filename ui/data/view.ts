/**
 * Keeps the whole view in the address, as in `#/records?topic=orders&search=late`. So a link is a saved view.
 * Browsers do not send the fragment, so no proxy logs what a user has searched for.
 */
import { queryOf } from './api.ts'
import { Store, useStore } from './store.ts'

export type Parameters = Readonly<Record<string, string | undefined>>
type Changes = Readonly<Record<string, string | number | boolean | undefined>>

const view = new Store(read())
addEventListener('hashchange', () => {
  view.value = read()
})

function read(): { path: string; parameters: Parameters } {
  const [, path = '', query] = /^#\/([^?]*)(.*)$/s.exec(location.hash) ?? []
  return { path, parameters: Object.fromEntries(new URLSearchParams(query)) }
}

export function useView() {
  return useStore(view)
}

/** Returns the address of a page. Data is only ever in its query, so it cannot lead to another site. */
export function href(path: string, parameters: Changes = {}): string {
  return `#/${path}${queryOf(parameters)}`
}

/** Returns the address of this view with other parameters. An empty or undefined one is removed. */
export function hrefWith(changes: Changes): string {
  const all = Object.entries({ ...view.value.parameters, ...changes })
  return href(view.value.path, Object.fromEntries(all.filter(([, value]) => value !== '')))
}

export function navigate(path: string, parameters?: Changes): void {
  location.hash = href(path, parameters)
}

/** Changes parameters of this view, without a new entry in the browser's history. */
export function setParameters(changes: Changes): void {
  history.replaceState(null, '', hrefWith(changes))
  view.value = read()
}
