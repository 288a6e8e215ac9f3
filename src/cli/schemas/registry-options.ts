/**
 * The parts that `consume` and `produce` need before they meet a schema. Only then do they load the rest of
 * the folder.
 */
import { InputError } from '../failure.ts'

/** A record of the input does not fit its schema. */
export class SchemaMismatchError extends InputError {}
