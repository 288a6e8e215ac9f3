/** Names the flows among which the broker divides its time and memory. */

/** Returns the flow of a request. A client's floods of one API do not delay its own heartbeats. */
export function flowOf(api: string, client: { readonly user: string; readonly clientHost: string }): string {
  return `${api} ${client.clientHost} ${client.user}`
}
