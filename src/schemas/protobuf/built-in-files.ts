/**
 * Provides the files that a schema may import without a reference. Serializers never upload them.
 *
 * Those of `google/protobuf` come from the library. The others are defined here by the names, types and
 * numbers of their fields, which is all that comparisons and payloads need. They are parsed on first use.
 */
import * as wkt from '@bufbuild/protobuf/wkt'
import { SchemaBudget } from '../format.ts'
import { descriptorToText } from './descriptor-to-text.ts'
import { parseProto } from './parser.ts'
import { SymbolTable } from './symbol-table.ts'
import type { ProtoFile } from './syntax-tree.ts'

/** Each file comes after those that it imports, here and below. */
const LIBRARY_FILES = [
  wkt.file_google_protobuf_any,
  wkt.file_google_protobuf_source_context,
  wkt.file_google_protobuf_type,
  wkt.file_google_protobuf_api,
  wkt.file_google_protobuf_descriptor,
  wkt.file_google_protobuf_duration,
  wkt.file_google_protobuf_empty,
  wkt.file_google_protobuf_field_mask,
  wkt.file_google_protobuf_struct,
  wkt.file_google_protobuf_timestamp,
  wkt.file_google_protobuf_wrappers,
]

/** Returns fields with the numbers 1, 2, 3 and so on. `int32 a b, string c` are three of them. */
function fields(list: string): string {
  const declarations = list.split(', ').flatMap(run => {
    const [, type, names] = /^((?:repeated )?\S+) (.*)$/.exec(run)!
    return names!.split(' ').map(name => `${type} ${name}`)
  })
  return declarations.map((field, index) => `${field} = ${index + 1};`).join(' ')
}

function message(name: string, list: string, rest = ''): string {
  return `message ${name} { ${fields(list)} ${rest} }`
}

function enumeration(name: string, zero: string, others: string): string {
  const values = [`${zero}_UNSPECIFIED`, ...others.split(' ')]
  return `enum ${name} { ${values.map((value, number) => `${value} = ${number};`).join(' ')} }`
}

const OWN_FILES: Record<string, string> = {
  'google/type/calendar_period': enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD',
    'DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR',
  ),
  'google/type/color': message('Color', 'float red green blue, google.protobuf.FloatValue alpha'),
  'google/type/date': message('Date', 'int32 year month day'),
  'google/type/datetime':
    message(
      'DateTime',
      'int32 year month day hours minutes seconds nanos',
      'oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }',
    ) + message('TimeZone', 'string id version'),
  'google/type/dayofweek': enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK',
    'MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
  ),
  'google/type/decimal': message('Decimal', 'string value'),
  'google/type/expr': message('Expr', 'string expression title description location'),
  'google/type/fraction': message('Fraction', 'int64 numerator denominator'),
  'google/type/interval': message('Interval', 'google.protobuf.Timestamp start_time end_time'),
  'google/type/latlng': message('LatLng', 'double latitude longitude'),
  'google/type/money': message('Money', 'string currency_code, int64 units, int32 nanos'),
  'google/type/month': enumeration(
    'Month',
    'MONTH',
    'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
  ),
  'google/type/phone_number': `message PhoneNumber { ${message('ShortCode', 'string region_code number')}
    oneof kind { ${fields('string e164_number, ShortCode short_code')} } string extension = 3; }`,
  'google/type/postal_address': message(
    'PostalAddress',
    'int32 revision, string region_code language_code postal_code sorting_code administrative_area, ' +
      'string locality sublocality, repeated string address_lines recipients, string organization',
  ),
  'google/type/quaternion': message('Quaternion', 'double x y z w'),
  'google/type/timeofday': message('TimeOfDay', 'int32 hours minutes seconds nanos'),
  'confluent/type/decimal': message('Decimal', 'bytes value, uint32 precision, int32 scale'),
  'confluent/type/variant': message('Variant', 'bytes metadata value'),
  'confluent/meta': [
    message('Meta', 'string doc, map<string,string> params, repeated string tags, repeated Rule rules'),
    message('Rule', 'string name doc expr sql'),
    ...Object.entries({
      file: 'File',
      message: 'Message',
      field: 'Field',
      enum: 'Enum',
      enum_value: 'EnumValue',
    }).map(([name, kind]) => `extend google.protobuf.${kind}Options { Meta ${name}_meta = 1088; }`),
  ].join(' '),
}

const texts = new Map<string, () => string>([
  ...LIBRARY_FILES.map(({ proto }) => [proto.name, () => descriptorToText(proto)] as const),
  ...Object.entries(OWN_FILES).map(([path, body]) => {
    const packageName = path.split('/').slice(0, -1).join('.')
    return [`${path}.proto`, () => `syntax = "proto3"; package ${packageName}; ${body}`] as const
  }),
])

let files: ReadonlyMap<string, ProtoFile> | undefined
let symbols: SymbolTable | undefined

export function isBuiltIn(path: string): boolean {
  return texts.has(path)
}

/** Returns all built-in files by their paths. Each one comes after those that it needs. */
export function builtInFiles(): ReadonlyMap<string, ProtoFile> {
  files ??= new Map(Array.from(texts, ([path, text]) => [path, parseProto(text(), new SchemaBudget())]))
  return files
}

/** Returns the symbols of the built-in files, unless the package shows that they do not have the name. */
export function builtInSymbols(fullName: string): SymbolTable | undefined {
  if (!fullName.startsWith('google.') && !fullName.startsWith('confluent.')) return undefined
  symbols ??= new SymbolTable([...builtInFiles().values()], new SchemaBudget(), () => undefined)
  return symbols
}
