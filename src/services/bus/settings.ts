/** The settings of the event bus. Like `definition`, this file is loaded by every start. */
import { ipPrefixOf } from '../../base/ip-address.ts'
import { int, list, type Setting } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.events.request.max.bytes': int(1 << 20, {
    min: 1,
    doc: "Maximum size of a request that publishes to /events/v1. The topic's max.message.bytes applies too.",
  }),
  'loggerhead.events.requests.memory.bytes': int(64 << 20, {
    min: 1,
    doc: 'Maximum size of the records that the event bus has taken and that are not committed yet. One user gets at most half of what the others leave. Further requests get status 503.',
  }),
  'loggerhead.events.delivery.memory.bytes': int(256 << 20, {
    min: 1 << 20,
    doc: 'Memory for the records that subscriptions, streams, queues and consumer instances have read and not delivered yet. When it is full, readers of large records wait.',
  }),
  'loggerhead.events.consumers.max': int(500, {
    min: 0,
    doc: 'Maximum number of consumer instances of the REST Proxy on one broker.',
  }),
  'loggerhead.events.idempotency.keys.max': int(500_000, {
    min: 1,
    doc: 'Maximum number of values of Idempotency-Key that a broker remembers for the partitions that it leads. Each takes about 150 bytes for three minutes. Requests with further keys get status 503.',
  }),
  'loggerhead.events.listeners': endpoints('', {
    devPort: 8082,
    doc:
      'Where the event bus listens, such as http://localhost:8082, which is the default with --dev. ' +
      'https:// needs a certificate in listener.name.events.ssl.* or ssl.*. Port 0 means any free port.',
  }),
  'loggerhead.events.mirrors.max': int(100, {
    min: 0,
    doc: 'Number of mirrors of the key-value store on a broker, from which on it accepts no new one.',
  }),
  'loggerhead.events.allowed.origins': list('', {
    pattern: {
      test: /^(?:\*|[a-z][a-z0-9+.-]*:\/\/(?:[a-z0-9_.-]+|\[[0-9a-f:.]+\])(?::\d{1,5})?)$/,
      allowed:
        'a list of origins such as https://shop.example or http://localhost:5173, in lower case and without a path, or *',
    },
    doc: 'The web sites whose pages may use the event bus (CORS). Without logins, such a page can read and write all topics. * allows every site.',
  }),
  'loggerhead.events.push.connections.max': int(2_000, {
    min: 1,
    doc: 'Maximum number of connections from a broker to sinks. One subscription gets at most half of what the others leave, but always one.',
  }),
  'loggerhead.events.queue.members.max': int(200, {
    min: 1,
    doc: 'Maximum number of share group members that a broker runs for pull queues: one for each user, group and list of topics.',
  }),
  'loggerhead.events.streams.max': int(10_000, {
    min: 0,
    doc: 'Maximum number of streams of Server-Sent Events on this broker. A browser above it tries again.',
  }),
  'loggerhead.events.push.allowed.networks': networks(
    'Ranges in which sinks may be, besides the public addresses. --dev and embedded brokers also allow loopback and private ones. ' +
      'No range opens link-local addresses, or the ports of the cluster.',
  ),
  'loggerhead.events.push.retries.max': int(10_000, {
    min: 1,
    max: 100_000,
    doc: 'Maximum number of events of one subscription that wait for another attempt. New events then stay in their topics.',
  }),
  'loggerhead.events.push.subscriptions.max': int(1_000, {
    min: 0,
    doc: 'Maximum number of push subscriptions in the cluster.',
  }),
}

function networks(doc: string): Setting<readonly string[]> {
  const texts = list('', { mustAgree: true, doc })
  return {
    ...texts,
    allowed: 'a list of IP addresses or ranges such as 10.1.0.0/16, separated by commas',
    parse(text) {
      const parsed = texts.parse(text)
      return parsed?.value.every(range => ipPrefixOf(range) !== undefined) ? parsed : undefined
    },
  }
}
