/** The interface to the TXT records that answer the challenge DNS-01 (RFC 8555, section 8.4). */

export interface DnsRecord {
  /** Such as `_acme-challenge.example.com`, without a dot at the end. */
  readonly name: string
  readonly value: string
}

export interface DnsRecords {
  /** Adds a record, which may exist already. Rejects with the reason if that fails. */
  present(record: DnsRecord): Promise<void>
  /** Resolves when all name servers of its zone have a record. Rejects if that takes too long. */
  whenVisible(record: DnsRecord): Promise<void>
  /** Removes a record, which may be gone already. */
  cleanUp(record: DnsRecord): Promise<void>
  /** Lets the calls that are under way fail. */
  close(): void
}

export interface DnsOptions {
  /** The program that changes the zone. It is called as `COMMAND present|cleanup NAME VALUE`. */
  readonly command: string
  /** The name servers that must have a record, as `HOST:PORT`. Empty means those of its zone. */
  readonly servers: readonly string[]
}
