/** Builds the OpenAPI 3.1 document of a service's own JSON API from the valibot schemas of its routes. */
import { type JsonSchema, toJsonSchema } from '@valibot/to-json-schema'
import type * as v from 'valibot'
import type { Routes } from '../router.ts'
import type { ApiRoute } from './route.ts'

/** Bodies by their media types. One without a schema may have any content. */
type Bodies = Readonly<Record<string, v.GenericSchema | undefined>>

const JSON_TYPE = 'application/json'
const DEFAULT_RESPONSES: NonNullable<ApiRoute['responses']> = {
  200: { description: 'The result described in the summary.' },
}
const FAILURE: JsonSchema = {
  type: 'object',
  required: ['error', 'message'],
  properties: { error: { type: 'string' }, message: { type: 'string' } },
}
const FAILED = {
  description: 'An error.',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Failure' } } },
}
const SECURITY_SCHEMES = {
  password: { type: 'http', scheme: 'basic' },
  token: { type: 'http', scheme: 'bearer' },
}

/** Returns the document. The paths of the routes follow `url`. */
export function openApiDocumentOf(
  title: string,
  url: string,
  routes: Routes<ApiRoute>,
  hasInputInBody = false,
): object {
  const schemas = new Schemas()
  const paths: Record<string, Record<string, object>> = {}
  for (const [name, route] of Object.entries(routes)) {
    const [method, pattern] = name.split(' ') as [string, string]
    const path = pattern.replace(/:(\w+)/g, '{$1}')
    const operation =
      hasInputInBody && method !== 'GET' ? { ...route, input: undefined, body: route.input } : route
    paths[path] = { ...paths[path], [method.toLowerCase()]: describe(operation, path, schemas) }
  }
  return {
    openapi: '3.1.0',
    info: { title, version: '1' },
    servers: [{ url }],
    security: [{}, { password: [] }, { token: [] }],
    paths,
    components: { securitySchemes: SECURITY_SCHEMES, schemas: schemas.shared },
  }
}

function describe(
  operation: Omit<ApiRoute, 'input'> & { input: v.GenericSchema | undefined },
  path: string,
  schemas: Schemas,
): object {
  const { summary, headers = {}, input, body } = operation
  const bodies = body ? { [JSON_TYPE]: body } : operation.rawBodies
  const { properties = {}, required = [] } = input ? schemas.of(input, 'input') : {}
  const parameters = [
    ...Object.entries(properties).map(([name, schema]) => ({
      name,
      in: path.includes(`{${name}}`) ? 'path' : 'query',
      required: required.includes(name),
      schema,
    })),
    ...Object.entries(headers).map(([name, one]) => ({
      name,
      in: 'header',
      schema: schemas.of(one, 'input'),
    })),
  ]
  const responses = Object.entries(operation.responses ?? DEFAULT_RESPONSES).map(
    ([status, { description, schema, type }]) => [
      status,
      {
        description,
        ...((schema || type) && { content: schemas.contentOf({ [type ?? JSON_TYPE]: schema }, 'output') }),
      },
    ],
  )
  return {
    summary,
    ...(parameters.length > 0 && { parameters }),
    ...(bodies && { requestBody: { required: true, content: schemas.contentOf(bodies, 'input') } }),
    responses: { ...Object.fromEntries(responses), default: FAILED },
  }
}

type Side = 'input' | 'output'

/** Converts schemas. A recursive one refers to its own root, so its definitions move to the document's. */
class Schemas {
  readonly shared: Record<string, JsonSchema | boolean> = { Failure: FAILURE }

  of(schema: v.GenericSchema, typeMode: Side): JsonSchema {
    const converted = toJsonSchema(schema, { target: 'draft-2020-12', typeMode, errorMode: 'ignore' })
    const prefix = `Part${Object.keys(this.shared).length}-`
    const text = JSON.stringify(converted).replaceAll('"#/$defs/', `"#/components/schemas/${prefix}`)
    const { $schema: _, $defs = {}, ...root }: JsonSchema = JSON.parse(text)
    for (const [name, definition] of Object.entries($defs)) this.shared[prefix + name] = definition
    return root
  }

  contentOf(bodies: Bodies, side: Side): object {
    return Object.fromEntries(
      Object.entries(bodies).map(([type, schema]) => [type, schema ? { schema: this.of(schema, side) } : {}]),
    )
  }
}
