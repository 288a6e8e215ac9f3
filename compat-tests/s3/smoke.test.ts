/** Uses the S3 API with the SDK for JavaScript. Every run of `.ci/run` has this suite. */
import { javascriptSdk } from './javascript-sdk.ts'
import { s3Suite } from './s3-suite.ts'

s3Suite([javascriptSdk])
