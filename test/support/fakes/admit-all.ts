import type { AdmitConnection } from '../../../src/base/network.ts'

/** Lets every connection stay open. */
export const admitAll: AdmitConnection = () => () => {}
