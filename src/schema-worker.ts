/** The entry point of the worker threads in which the schema registry parses and compares schemas. */
import { serveTasks } from './base/node/task-server.ts'
import { SCHEMA_TASKS } from './schemas/tasks.ts'

serveTasks(SCHEMA_TASKS.map(({ name, run }) => ({ name, run: (_, input) => run(input) })))
