/** Provides the version of Loggerhead. It is part of the code, so it stays true after an upgrade. */
import manifest from '../../package.json' with { type: 'json' }

export const LOGGERHEAD_VERSION: string = manifest.version
