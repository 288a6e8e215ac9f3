// The global setup starts one broker for all test files, and sets KAFKA_BROKERS.
import { defineConfig } from '@playwright/test'

export default defineConfig({
  globalSetup: 'loggerhead/global-setup',
  // A reset empties the broker for all files, so they run one after another.
  workers: 1,
  // Without this variable, Playwright uses the browser of `npx playwright install chromium`.
  use: { launchOptions: { executablePath: process.env.CHROMIUM_PATH } },
})
