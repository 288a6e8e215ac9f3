/** The settings of etcd's API. Like `definition`, this file is loaded by every start. */
import { boolean, byteBudget, int, list } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

/** Maximum number of calls and streams on one connection at the same time. */
export const CONNECTION_CALLS_MAX = 5_000

export const settings = {
  'loggerhead.kv.advertised.listeners': endpoints('', {
    doc:
      'Addresses of this broker to advertise to etcd clients, if they differ from ' +
      'loggerhead.kv.listeners. Port 0 stands for the port that the broker listens on.',
  }),
  'loggerhead.kv.connections.memory.bytes': byteBudget(201_326_592, {
    min: 8_388_608,
    doc:
      'Memory for open HTTP/2 calls to the key-value store, including their requests and unread ' +
      'responses. When it is exhausted, clients wait.',
  }),
  'loggerhead.kv.listeners': endpoints('http://localhost:2379', {
    doc:
      'Addresses on which the key-value store serves etcd clients. https:// requires a certificate in ' +
      'listener.name.kv.ssl.* or ssl.*. Port 0 picks a free port.',
  }),
  'loggerhead.kv.member.changes': boolean(false, {
    internal: true,
    doc:
      'Allows etcd clients to add, promote, update and remove cluster nodes. Enabled by `loggerhead ' +
      'etcd`, which has no topics.',
  }),
  'loggerhead.kv.member.names': list('', {
    internal: true,
    doc:
      'Member names that etcd clients see for brokers 1, 2, 3 and so on. The defaults are broker-1, ' +
      'broker-2 and so on.',
  }),
  'loggerhead.kv.member.peer.urls': list('http://localhost:2380', {
    internal: true,
    doc: 'Peer URLs that a standalone broker reports to etcd clients. The broker does not listen on them.',
  }),
  'loggerhead.kv.watch.progress.ms': int(600_000, {
    min: 100,
    internal: true,
    doc: 'Interval between progress notifications on an idle watch, if the client requested them.',
  }),
}

export type EtcdSettings = typeof settings
