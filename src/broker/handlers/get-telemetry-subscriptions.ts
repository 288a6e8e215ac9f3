/** GetTelemetrySubscriptions: tells a client which metrics to send, and how often (KIP-714). */

import { GetTelemetrySubscriptions } from '../../protocol/messages/get-telemetry-subscriptions.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import type { TelemetryClient } from '../telemetry/telemetry-subscription.ts'

export const getTelemetrySubscriptions = handler(GetTelemetrySubscriptions, {
  versions: [0, 0],
  isAdvertised: ({ telemetry }) => telemetry.hasSubscriptions,
  notes:
    'Requests cumulative values, whereas Kafka requests deltas. Advertised only while a client metrics ' +
    'subscription exists.',
  handle(request, context) {
    try {
      return context.broker.telemetry.subscriptionsFor(request, telemetryClientOf(context))
    } catch (error) {
      const { errorCode } = wireErrorOf(error, context.broker)
      return {
        errorCode,
        clientInstanceId: ZERO_UUID,
        subscriptionId: 0,
        acceptedCompressionTypes: [],
        pushIntervalMs: 0,
        telemetryMaxBytes: 0,
        deltaTemporality: false,
        requestedMetrics: [],
      }
    }
  },
})

export function telemetryClientOf({
  clientId,
  session,
}: HandlerContext): Omit<TelemetryClient, 'client_instance_id'> {
  const { software, clientHost, clientPort } = session
  return {
    client_id: clientId ?? '',
    client_software_name: software.name,
    client_software_version: software.version,
    // Java puts a slash before an address, which is removed here.
    client_source_address: clientHost.slice(1),
    client_source_port: String(clientPort),
  }
}
