/** The interface to small documents on other servers. `base/node/read-document` implements it. */

export interface DocumentLimits {
  readonly timeoutMs: number
  readonly bytesMax: number
}

/** Reads a text from an address that begins with `https://` or `file://`. */
export type ReadDocument = (url: string, limits: DocumentLimits) => Promise<string>
