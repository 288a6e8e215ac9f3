/** Builds the OpenAPI 3.1 document of a service's own JSON API from the valibot schemas of its routes. */
import { type JsonSchema, toJsonSchema } from '@valibot/to-json-schema'
import type * as v from 'valibot'

/** Bodies by their media types. One without a schema may have any content. */
type Bodies = Readonly<Record<string, v.GenericSchema | undefined>>

export interface Operation {
  /** Such as `GET /topics/:topic`. */
  readonly route: string
  readonly summary: string
  /** An object with the parameters of the path and of the query. */
  readonly parameters?: v.GenericSchema | undefined
  /** The optional headers. */
  readonly headers?: Readonly<Record<string, v.GenericSchema>> | undefined
  readonly bodies?: Bodies | undefined
  /** The responses by status, without the failures. */
  readonly responses: Readonly<Record<string, { readonly description: string; readonly bodies?: Bodies }>>
}

const FAILURE: JsonSchema = {
  type: 'object',
  required: ['error', 'message'],
  properties: { error: { type: 'string' }, message: { type: 'string' } },
}
const FAILED = {
  description: 'A failure.',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Failure' } } },
}
const SECURITY_SCHEMES = {
  password: { type: 'http', scheme: 'basic' },
  token: { type: 'http', scheme: 'bearer' },
}

/** Returns the document. The paths of the operations follow `url`. */
export function documentOf(title: string, url: string, operations: readonly Operation[]): object {
  const schemas = new Schemas()
  const paths: Record<string, Record<string, object>> = {}
  for (const operation of operations) {
    const [method, pattern] = operation.route.split(' ') as [string, string]
    const path = pattern.replace(/:(\w+)/g, '{$1}')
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

function describe(operation: Operation, path: string, schemas: Schemas): object {
  const { summary, headers = {}, bodies } = operation
  const { properties = {}, required = [] } = operation.parameters
    ? schemas.of(operation.parameters, 'input')
    : {}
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
  const responses = Object.entries(operation.responses).map(([status, { description, bodies }]) => [
    status,
    { description, ...(bodies && { content: schemas.contentOf(bodies, 'output') }) },
  ])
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
