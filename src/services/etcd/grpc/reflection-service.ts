/**
 * gRPC's own service `ServerReflection`, by which tools such as grpcurl learn the services and their
 * messages. It has two versions with the same messages.
 */
import { KvStatus } from '../../../kv/errors.ts'
import {
  bytes,
  encoded,
  int64,
  message,
  repeated,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { type DescribedFile, describeServices } from './descriptors.ts'
import { type EtcdServices, streaming } from './method.ts'

/** Exactly one field besides the host is set. It may be empty, and is then still there if it is `encoded`. */
const ReflectionRequest = {
  host: string(1),
  fileByFilename: string(3),
  fileContainingSymbol: string(4),
  fileContainingExtension: encoded(5),
  allExtensionNumbersOfType: string(6),
  listServices: encoded(7),
}
const ReflectionResponse = {
  validHost: string(1),
  originalRequest: message(2, ReflectionRequest),
  fileDescriptorResponse: message(4, { fileDescriptorProto: repeated(bytes(1)) }),
  listServicesResponse: message(6, { service: repeated(message(1, { name: string(1) })) }),
  errorResponse: message(7, { errorCode: int64(1), errorMessage: string(2) }),
}

const VERSIONS = ['grpc.reflection.v1', 'grpc.reflection.v1alpha']

/** Returns the procedures of some services, and those that describe them. */
export function withReflection(services: EtcdServices): EtcdServices {
  let files: readonly DescribedFile[] | undefined
  const answer = (request: Parameters<typeof answerTo>[0]) => {
    files ??= describeServices(all)
    return answerTo(request, Object.keys(all), files)
  }
  const all = { ...services }
  for (const version of VERSIONS) {
    all[`${version}.ServerReflection`] = {
      ServerReflectionInfo: streaming(ReflectionRequest, ReflectionResponse, async ({ requests, send }) => {
        for await (const request of requests)
          await send({ validHost: request.host, originalRequest: request, ...answer(request) })
      }),
    }
  }
  return all
}

interface Question {
  readonly fileByFilename: string
  readonly fileContainingSymbol: string
  readonly listServices: Buffer | undefined
}

function answerTo(
  { fileByFilename, fileContainingSymbol, listServices }: Question,
  services: readonly string[],
  files: readonly DescribedFile[],
) {
  if (listServices) return { listServicesResponse: { service: services.map(name => ({ name })) } }
  const file = fileByFilename
    ? files.find(({ name }) => name === fileByFilename)
    : findSymbol(fileContainingSymbol, files)
  if (!file)
    return { errorResponse: { errorCode: KvStatus.NOT_FOUND, errorMessage: 'there is no such file' } }
  // A file can only be understood together with those that it imports.
  const needed = files.filter(one => one === file || file.dependencies.includes(one.name))
  return { fileDescriptorResponse: { fileDescriptorProto: needed.map(one => one.encoded).reverse() } }
}

/** Finds the file with a message or a service, or with a part of one, such as a field or a procedure. */
function findSymbol(symbol: string, files: readonly DescribedFile[]): DescribedFile | undefined {
  // The client chooses the symbol, so the loop is over the known names.
  const contains = (name: string) => symbol === name || symbol.startsWith(`${name}.`)
  return files.find(({ symbols }) => symbols.values().some(contains))
}
