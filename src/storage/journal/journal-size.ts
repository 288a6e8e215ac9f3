/** The default of `loggerhead.journal.bytes`. The limits of the tail cache follow from it. */
export const DEFAULT_JOURNAL_BYTES = 64 << 20
