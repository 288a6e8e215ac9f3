/** Says why a key store cannot be used. The message is half a sentence about the store. */
export class KeyStoreError extends Error {
  override name = 'KeyStoreError'
}

/** Says that a key store could be used with the right password. */
export class KeyStorePasswordError extends KeyStoreError {}
