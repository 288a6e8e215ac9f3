/**
 * PushTelemetry: receives metrics from a client (KIP-714). They appear at /metrics with the prefix
 * `kafka_client_`.
 */
import { PushTelemetry } from '../../protocol/messages/push-telemetry.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'
import { telemetryClientOf } from './get-telemetry-subscriptions.ts'

export const pushTelemetry = handler(PushTelemetry, {
  versions: [0, 0],
  isAdvertised: ({ telemetry }) => telemetry.hasSubscriptions,
  notes: 'Accepts gauges and sums, and ignores histograms. A push is limited to 4 MiB after decompression.',
  handle: (request, context) =>
    outcomeOf(context.broker, () => context.broker.telemetry.push(request, telemetryClientOf(context))),
})
