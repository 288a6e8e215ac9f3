/**
 * Reads metrics that clients send in OpenTelemetry's format (`MetricsData`, KIP-714). Supports what Kafka's
 * clients use: gauges and sums, whose points have a number and attributes. Skips histograms and other kinds
 * of metrics.
 *
 * The format is a Protocol Buffers message. The numbers in this overview are field numbers:
 *
 *     MetricsData 1 ⟶ ResourceMetrics 1 ⟶ Resource 1 ⟶ attributes
 *                                     2 ⟶ ScopeMetrics 2 ⟶ Metric 1 name, 5 gauge, 7 sum
 *     gauge, sum: 1 points, 2 temporality, 3 monotonic
 *     point: 4 double, 6 integer, 7 attributes
 *     attribute: 1 key, 2 value: 1 string, 2 boolean, 3 integer, 4 double
 */
import { ProtobufReader, WireType } from '../protobuf/protobuf-reader.ts'

export interface MetricPoint {
  readonly name: string
  /** Kind of the metric. A `delta` contains only the change since the client's previous report. */
  readonly kind: 'gauge' | 'counter' | 'delta'
  readonly value: number
  readonly attributes: readonly MetricAttribute[]
}

export type MetricAttribute = readonly [key: string, value: string]

export interface PointLimits {
  /** Largest number of data points to read. Further data points are ignored. */
  readonly pointsMax: number
  /**
   * Largest number of attributes of a data point, including the attributes of its resource. Further
   * attributes are ignored.
   */
  readonly attributesMax: number
}

const { VARINT, FIXED64, BYTES } = WireType
const DELTA_TEMPORALITY = 1n

/**
 * Returns the data points in the metrics that a client has sent, within the limits. Throws a `DecodeError` if
 * the message is invalid.
 */
export function readMetricPoints(bytes: Buffer, limits: PointLimits): MetricPoint[] {
  const points: MetricPoint[] = []
  for (const resource of messagesIn(new ProtobufReader(bytes), 1))
    readResourceMetrics(resource, limits, points)
  return points
}

function field(number: number, wireType: number): number {
  return number * 8 + wireType
}

/**
 * Returns the tag of each field, one at a time. After each tag, the reader is at the value of the field, and
 * the caller must read or skip this value.
 */
function* fieldsOf(reader: ProtobufReader): Iterable<readonly [number, ProtobufReader]> {
  while (!reader.isAtEnd) yield [reader.tag(), reader]
}

/** Yields the messages in a repeated field, and skips all other fields. */
function* messagesIn(message: ProtobufReader, number: number): Iterable<ProtobufReader> {
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(number, BYTES)) yield reader.message()
    else reader.skip(tag)
  }
}

function readResourceMetrics(message: ProtobufReader, limits: PointLimits, points: MetricPoint[]): void {
  const attributes: MetricAttribute[] = []
  const scopes: ProtobufReader[] = []
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(1, BYTES))
      for (const attribute of messagesIn(reader.message(), 1)) readAttribute(attribute, attributes, limits)
    else if (tag === field(2, BYTES)) scopes.push(reader.message())
    else reader.skip(tag)
  }
  for (const scope of scopes)
    for (const metric of messagesIn(scope, 2)) readMetric(metric, attributes, limits, points)
}

function readMetric(
  message: ProtobufReader,
  shared: readonly MetricAttribute[],
  limits: PointLimits,
  points: MetricPoint[],
): void {
  let name = ''
  const parts: { reader: ProtobufReader; isSum: boolean }[] = []
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(1, BYTES)) name = reader.text()
    else if (tag === field(5, BYTES)) parts.push({ reader: reader.message(), isSum: false })
    else if (tag === field(7, BYTES)) parts.push({ reader: reader.message(), isSum: true })
    else reader.skip(tag)
  }
  for (const { reader, isSum } of parts) readPoints(reader, name, isSum, shared, limits, points)
}

function readPoints(
  message: ProtobufReader,
  name: string,
  isSum: boolean,
  shared: readonly MetricAttribute[],
  limits: PointLimits,
  points: MetricPoint[],
): void {
  let isDelta = false
  let isMonotonic = false
  const found: ProtobufReader[] = []
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(1, BYTES)) found.push(reader.message())
    else if (isSum && tag === field(2, VARINT)) isDelta = reader.varint() === DELTA_TEMPORALITY
    else if (isSum && tag === field(3, VARINT)) isMonotonic = reader.varint() !== 0n
    else reader.skip(tag)
  }
  const kind = isDelta ? 'delta' : isMonotonic ? 'counter' : 'gauge'
  for (const reader of found) {
    if (points.length >= limits.pointsMax) return
    const attributes = [...shared]
    const value = readPoint(reader, attributes, limits)
    if (value !== undefined) points.push({ name, kind, value, attributes })
  }
}

/**
 * Returns the value of a data point, or undefined if the data point has no value. Adds the attributes of the
 * data point to `attributes`.
 */
function readPoint(
  message: ProtobufReader,
  attributes: MetricAttribute[],
  limits: PointLimits,
): number | undefined {
  let value: number | undefined
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(4, FIXED64)) value = reader.double()
    else if (tag === field(6, FIXED64)) value = reader.fixed64()
    else if (tag === field(7, BYTES)) readAttribute(reader.message(), attributes, limits)
    else reader.skip(tag)
  }
  return value
}

function readAttribute(message: ProtobufReader, attributes: MetricAttribute[], limits: PointLimits): void {
  let key = ''
  let value: string | undefined
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(1, BYTES)) key = reader.text()
    else if (tag === field(2, BYTES)) value = readValue(reader.message())
    else reader.skip(tag)
  }
  if (key !== '' && value !== undefined && attributes.length < limits.attributesMax)
    attributes.push([key, value])
}

/**
 * Returns the value of an attribute as text. Returns undefined for lists and bytes, because they cannot be
 * labels of a metric.
 */
function readValue(message: ProtobufReader): string | undefined {
  let value: string | undefined
  for (const [tag, reader] of fieldsOf(message)) {
    if (tag === field(1, BYTES)) value = reader.text()
    else if (tag === field(2, VARINT)) value = String(reader.varint() !== 0n)
    else if (tag === field(3, VARINT)) value = String(BigInt.asIntN(64, reader.varint()))
    else if (tag === field(4, FIXED64)) value = String(reader.double())
    else reader.skip(tag)
  }
  return value
}
