/** Lists where SeaweedFS 4.18 has another outcome than Loggerhead, by the name of the client. */
export const seaweedDifferences: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  // SeaweedFS refuses a right signature of version 2 if the name of the object has a space and a plus sign.
  boto3: { 'presigned GET': '403 Forbidden' },
}
