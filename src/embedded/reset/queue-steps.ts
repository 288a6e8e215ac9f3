/** The step of a reset for share groups whose members go on. */
import type { ResetTarget } from './reset-target.ts'

/**
 * Finishes all records in the loaded queues. Deleting them would not do: a locked or waiting record would
 * keep its place in the window, and its dead letter would appear in the next test.
 */
export async function finishQueues({ nodes }: ResetTarget): Promise<void> {
  const saves = nodes.running.flatMap(({ context, whileRunning }) =>
    [...context.shareGroups.queues.groups.values()]
      .flatMap(({ queues }) => [...queues.values()].filter(({ core }) => core))
      .map(async queue => {
        queue.change(core => core.finishBefore(queue.partition.highWatermark))
        await whileRunning(Promise.resolve(queue.saved()))
      }),
  )
  // A queue that ends meanwhile has lost its locks, and its successor skips the deleted records.
  await Promise.allSettled(saves)
}
