/**
 * The entry point of the worker threads in which the schema registry parses and compares schemas, and
 * the console searches records.
 */
import { serveTasks } from './base/node/task-server.ts'
import { RECORD_TASKS } from './client/records/tasks.ts'
import { SCHEMA_TASKS } from './schemas/tasks.ts'

serveTasks(
  [...SCHEMA_TASKS, ...RECORD_TASKS].map(({ name, run }) => ({
    name,
    run: ({ disk }, input) => run(input, disk),
  })),
)
