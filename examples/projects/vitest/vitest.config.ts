// The global setup starts one broker for all test files, and sets KAFKA_BROKERS.
import { defineConfig } from 'vitest/config'

export default defineConfig({ test: { globalSetup: 'loggerhead/global-setup' } })
