/** Uses the S3 API with the clients that take long to install or to run. */
import { goSdk, javaSdk, minioGo } from './libraries.ts'
import { s3Suite } from './s3-suite.ts'
import { awsCommand, duckDb, restic } from './s3-tools.ts'

s3Suite([javaSdk, goSdk, minioGo, awsCommand, restic, duckDb])
