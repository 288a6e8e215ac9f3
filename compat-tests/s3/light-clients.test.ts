/** Uses the S3 API with the clients that are installed in a few seconds. */
import { boto3 } from './libraries.ts'
import { s3Suite } from './s3-suite.ts'
import { rclone } from './s3-tools.ts'

s3Suite([boto3, rclone])
