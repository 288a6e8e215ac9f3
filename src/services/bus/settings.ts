/** The settings of the event bus. Like `definition`, this file is loaded by every start. */
import { ipPrefixOf } from '../../base/ip-address.ts'
import { int, list, type Setting } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.events.request.max.bytes': int(1 << 20, {
    min: 1,
    doc: "Maximum size of a publish request to /events/v1. The topic's max.message.bytes also applies.",
  }),
  'loggerhead.events.requests.memory.bytes': int(64 << 20, {
    min: 1,
    doc:
      'Memory for records that the event bus has accepted but not yet committed. One user can take at ' +
      'most half of what other users leave free. Requests beyond the limit get status 503.',
  }),
  'loggerhead.events.delivery.memory.bytes': int(256 << 20, {
    min: 1 << 20,
    doc:
      'Memory for records that subscriptions, streams, queues and consumer instances have read but not ' +
      'yet delivered. When it is exhausted, readers of large records wait.',
  }),
  'loggerhead.events.consumers.max': int(500, {
    min: 0,
    doc: 'Maximum number of REST Proxy consumer instances per broker.',
  }),
  'loggerhead.events.idempotency.keys.max': int(500_000, {
    min: 1,
    doc:
      'Maximum number of Idempotency-Key values that a broker tracks for the partitions it leads. Each ' +
      'uses about 150 bytes for three minutes. At the limit, requests with new keys get status 503.',
  }),
  'loggerhead.events.listeners': endpoints('', {
    devPort: 8082,
    doc:
      'Addresses of the event bus, such as http://localhost:8082 (the default with --dev). https:// ' +
      'requires a certificate in listener.name.events.ssl.* or ssl.*. Port 0 picks a free port.',
  }),
  'loggerhead.events.mirrors.max': int(100, {
    min: 0,
    doc:
      'Maximum number of key-value store mirrors per broker. At the limit, the broker rejects new ' +
      'mirrors.',
  }),
  'loggerhead.events.allowed.origins': list('', {
    pattern: {
      test: /^(?:\*|[a-z][a-z0-9+.-]*:\/\/(?:[a-z0-9_.-]+|\[[0-9a-f:.]+\])(?::\d{1,5})?)$/,
      allowed:
        'a list of origins such as https://shop.example or http://localhost:5173, in lower case and without a path, or *',
    },
    doc:
      'Origins whose web pages may use the event bus (CORS), or * for any origin. Without ' +
      'authentication, such a page can read and write all topics.',
  }),
  'loggerhead.events.push.connections.max': int(2_000, {
    min: 1,
    doc:
      'Maximum number of connections from a broker to webhook sinks. One subscription can take at most ' +
      'half of what the others leave free, but always gets at least one.',
  }),
  'loggerhead.events.queue.members.max': int(200, {
    min: 1,
    doc:
      'Maximum number of share group members that a broker runs for pull queues. Each combination of ' +
      'user, group and topic list uses one.',
  }),
  'loggerhead.events.streams.max': int(10_000, {
    min: 0,
    doc: 'Maximum number of Server-Sent Events streams per broker. Browsers that are turned away retry.',
  }),
  'loggerhead.events.push.allowed.networks': networks(
    'Address ranges that webhooks may call, in addition to public addresses. --dev and embedded brokers ' +
      'also allow loopback and private addresses. Link-local addresses and the ports of the cluster are ' +
      'always blocked.',
  ),
  'loggerhead.events.push.retries.max': int(10_000, {
    min: 1,
    max: 100_000,
    doc:
      'Maximum number of events per subscription that are waiting for a retry. At the limit, new events ' +
      'stay in their topics.',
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
    allowed: 'a comma-separated list of IP addresses or ranges such as 10.1.0.0/16',
    parse(text) {
      const parsed = texts.parse(text)
      return parsed?.value.every(range => ipPrefixOf(range) !== undefined) ? parsed : undefined
    },
  }
}
