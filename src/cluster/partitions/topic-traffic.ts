/**
 * Counts the requests, records and bytes that clients write to a topic and read from it. To save time, the
 * counters are plain numbers. They are updated once for each partition in a request, not for each record.
 */
export class TopicTraffic {
  produceRequests = 0
  failedProduceRequests = 0
  messagesIn = 0
  bytesIn = 0
  fetchRequests = 0
  failedFetchRequests = 0
  bytesOut = 0

  add(other: TopicTraffic): void {
    this.produceRequests += other.produceRequests
    this.failedProduceRequests += other.failedProduceRequests
    this.messagesIn += other.messagesIn
    this.bytesIn += other.bytesIn
    this.fetchRequests += other.fetchRequests
    this.failedFetchRequests += other.failedFetchRequests
    this.bytesOut += other.bytesOut
  }
}
