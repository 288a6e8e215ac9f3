module.exports = {
  // Starts one broker for all test files, and sets KAFKA_BROKERS.
  globalSetup: 'loggerhead/global-setup',
  // A reset empties the broker for all files, so they run one after another.
  maxWorkers: 1,
}
