/** The option `--expired` of the commands that bring old records back; see `backup/expired-records`. */
import { Option } from 'commander'
import { EXPIRY_CHOICES, type ExpiryChoice } from '../backup/expired-records.ts'

export interface ExpiredOption {
  expired?: ExpiryChoice
}

export function expiredOption(): Option {
  return new Option(
    '--expired <choice>',
    "required if retention would immediately delete records: keep removes those topics' limits",
  ).choices(EXPIRY_CHOICES)
}
