/** Lists where SeaweedFS 4.18 has another outcome than Loggerhead, by the name of the client. */
export const seaweedDifferences: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  // SeaweedFS refuses a right signature of version 2 for the object `a b+c`. It takes one for `put`.
  boto3: { 'presigned GET': '403 Forbidden' },
}
