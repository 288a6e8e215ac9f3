import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { NO_BODY } from '../../base/http/http-exchange.ts'
import { WorkerChannel, type WorkerHttpRequest, type WorkerHttpResponse } from './worker-channel.ts'
import { workerRoutes } from './workers-port.ts'

type Worker = ((question: WorkerHttpRequest) => Partial<WorkerHttpResponse>) | 'starting' | 'hanging'

/** Sends a request to the port of some workers, whose ids begin with 11. */
async function get(url: string, ...workers: Worker[]) {
  const clock = new ManualClock()
  const channelTo = (worker: Worker) => {
    const channel: WorkerChannel = new WorkerChannel(question => {
      if (typeof worker === 'string' || 'type' in question) return
      channel.receive({
        type: 'answer',
        id: question.id,
        status: 200,
        headers: {},
        body: '',
        ...worker(question),
      })
    }, clock)
    if (worker !== 'starting') channel.receive({ type: 'listens' })
    return channel
  }
  const routes = workerRoutes(new Map(workers.map((worker, at) => [11 + at, channelTo(worker)])))
  const request = { method: 'GET', url, clientHost: '10.0.0.7', header: () => 'Basic x', body: NO_BODY }
  const response = routes({ ...request, signal: new AbortController().signal })
  await clock.advance(5_000)
  const { status, body } = await response
  return { status, body: String(body) }
}

const ready = () => ({ body: '{"status":"ready"}' })

test('the metrics of all workers that run are one valid text, with a label for the worker', async () => {
  const body = '# HELP a A.\n# TYPE a gauge\na 1\n# HELP b B.\n# TYPE b counter\nb{topic="x y"} 2\n'
  const response = await get(
    '/metrics',
    () => ({ body }),
    'starting',
    () => ({ body }),
  )
  const samples = [...readPrometheusText(response.body).values()].flatMap(metric => metric.samples)
  expect(samples).toEqual([
    { name: 'a', labels: { worker: '11' }, value: 1 },
    { name: 'a', labels: { worker: '13' }, value: 1 },
    { name: 'b', labels: { worker: '11', topic: 'x y' }, value: 2 },
    { name: 'b', labels: { worker: '13', topic: 'x y' }, value: 2 },
  ])
})

test('the workers judge the client by its own address and password', async () => {
  const refuse = ({ clientHost, authorization }: WorkerHttpRequest) => ({
    status: 401,
    body: `${clientHost} ${authorization}`,
  })
  expect(await get('/metrics', refuse, refuse)).toEqual({ status: 401, body: '10.0.0.7 Basic x' })
})

test('a machine is ready when all its workers are, and live unless one hangs', async () => {
  const statuses = async (...workers: Worker[]) =>
    Promise.all(['/health/live', '/health/ready'].map(async url => (await get(url, ...workers)).status))
  expect(await statuses(ready, ready)).toEqual([200, 200])
  expect(await statuses(ready, 'starting')).toEqual([200, 503])
  expect(await statuses(ready, 'hanging')).toEqual([503, 503])
  const late = () => ({ status: 503, body: '{"status":"not ready"}' })
  expect(JSON.parse((await get('/health/ready', ready, late)).body)).toEqual({
    status: 'not ready',
    workers: [
      { id: 11, status: 'ready' },
      { id: 12, status: 'not ready' },
    ],
  })
})
