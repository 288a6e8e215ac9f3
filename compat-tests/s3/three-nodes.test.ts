/** Uses the S3 API through each node of a cluster, so also through those that do not lead the bucket. */
import { javascriptSdk } from './javascript-sdk.ts'
import { boto3 } from './libraries.ts'
import { s3Suite } from './s3-suite.ts'
import { rclone } from './s3-tools.ts'

s3Suite([javascriptSdk, boto3, rclone], 3)
