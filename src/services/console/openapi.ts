/** Describes the routes as an OpenAPI 3.1 document. It has schemas only for the inputs. */
import * as v from 'valibot'
import { type Call, type Route, route } from './route.ts'

const FAILURE = {
  type: 'object',
  required: ['error', 'message'],
  properties: { error: { type: 'string' }, message: { type: 'string' } },
}

class KeptDocument {
  document: Promise<object> | undefined
}

export const openApiRoutes = {
  'GET /openapi.json': route({
    summary: 'Returns this document.',
    input: v.strictObject({}),
    right: 'public',
    serve(_, call) {
      // Everybody may ask for it, so it is made only once.
      const kept = call.singleton(KeptDocument)
      kept.document ??= documentOf(call)
      return kept.document
    },
  }),
}

async function documentOf({ host, routes }: Call): Promise<object> {
  const { toJsonSchema } = await import('@valibot/to-json-schema')
  const paths: Record<string, Record<string, object>> = {}
  for (const [name, one] of routes) {
    if (one.exists?.(host) === false) continue
    const [method, path] = name.split(' ') as [string, string]
    const input = toJsonSchema(one.input, {
      target: 'draft-2020-12',
      typeMode: 'input',
      errorMode: 'ignore',
    })
    paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(method, one, input) }
  }
  const securitySchemes = {
    password: { type: 'http', scheme: 'basic' },
    token: { type: 'http', scheme: 'bearer' },
  }
  return {
    openapi: '3.1.0',
    info: { title: 'The API of the Loggerhead console', version: '1' },
    servers: [{ url: '.' }],
    security: [{}, { password: [] }, { token: [] }],
    paths,
    components: { securitySchemes, schemas: { Failure: FAILURE } },
  }
}

function operationOf(
  method: string,
  { summary }: Pick<Route, 'summary'>,
  input: { properties?: Record<string, unknown>; required?: readonly string[] },
): object {
  const asJson = (schema: object) => ({ content: { 'application/json': { schema } } })
  const parameters = Object.entries(input.properties ?? {}).map(([name, schema]) => ({
    name,
    in: 'query',
    required: input.required?.includes(name) ?? false,
    schema,
  }))
  return {
    summary,
    ...(method === 'GET' ? { parameters } : { requestBody: { required: true, ...asJson(input) } }),
    responses: {
      200: { description: 'The output that the summary describes.' },
      default: { description: 'A failure.', ...asJson({ $ref: '#/components/schemas/Failure' }) },
    },
  }
}
