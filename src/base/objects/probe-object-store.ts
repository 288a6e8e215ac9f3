/** Tries each call of an object store once, so that a wrong setting or a missing right shows at the start. */
import { type ObjectStore, ObjectStoreError } from './object-store.ts'

/** Every probe writes these bytes, so it changes no object that an earlier one has left. */
const CONTENT = Buffer.from('Loggerhead checks its access with this object. It can be deleted.\n')

/** Returns what does not work, or undefined. `name` is that of an object which only this broker uses. */
export async function probeObjectStore(
  store: ObjectStore,
  name: string,
  isReadOnly = false,
): Promise<string | undefined> {
  const failed: string[] = []
  let reason: string | undefined
  const isStored = () => !isReadOnly && !failed.includes('put')
  const range = { position: 1, length: 8 }
  const calls = {
    put: () => store.put(name, [CONTENT]),
    async get() {
      const bytes = await store.get(name, range)
      if (!bytes.equals(CONTENT.subarray(1, 9)))
        throw new Error(`${name} was read back with different contents`)
    },
    async list() {
      const [found] = await store.list(name, 1)
      if (isStored() && found?.name !== name)
        throw new Error(`${name} was just stored, but is missing from the listing`)
    },
    delete: () => store.delete(name),
  }
  for (const [method, call] of Object.entries(isReadOnly ? { list: calls.list } : calls)) {
    try {
      await call()
    } catch (error) {
      const kind = error instanceof ObjectStoreError ? error.kind : undefined
      if (kind === 'missing' && !isStored()) continue
      reason ??= (error as Error).message
      if (kind === 'unavailable' && failed.length === 0) return `${store.url} is not available: ${reason}`
      failed.push(method)
    }
  }
  return reason && `the broker cannot ${failed.join(', ')} objects in ${store.url}: ${reason}`
}
