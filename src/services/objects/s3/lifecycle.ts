/** Reads and writes the XML of a bucket's lifecycle. A rule with a transition is refused. */
import { s3Error } from '../state/errors.ts'
import { KEPT_MAX } from '../state/lifecycle.ts'
import { DAY_MS, type LifecycleRule } from '../state/lifecycle-rules.ts'
import type { S3Call } from './operation.ts'
import { tagFields, tagsIn } from './operations/attributes.ts'
import { malformedXml, readXml, type XmlFields, type XmlNode } from './xml.ts'

const RULES_MAX = 1_000
const DAYS_MAX = 1_000_000
const CONDITIONS = ['Prefix', 'Tag', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan']
const ACTIONS = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload']

export async function readLifecycle(call: S3Call): Promise<LifecycleRule[]> {
  const nodes = (await readXml(call, 'LifecycleConfiguration', 256 << 10)).only('Rule').children
  if (nodes.length === 0 || nodes.length > RULES_MAX)
    throw malformedXml(`A lifecycle configuration must have 1 to ${RULES_MAX} rules.`)
  const rules = nodes.map(node =>
    ruleOf(node, node.find('ID')?.text || call.host.random.bytes(8).toString('hex')),
  )
  if (new Set(rules.map(({ id }) => id)).size < rules.length) throw invalid('Two rules have the same ID.')
  return rules
}

function ruleOf(node: XmlNode, id: string): LifecycleRule {
  const status = node.only('ID', 'Status', 'Prefix', 'Filter', ...ACTIONS).require('Status').text
  if (status !== 'Enabled' && status !== 'Disabled') throw malformedXml('Status must be Enabled or Disabled.')
  if (id.length > 255) throw invalid('The ID of a rule may have at most 255 characters.')
  if (!ACTIONS.some(name => node.find(name))) throw s3Error('InvalidRequest', 'A rule requires an action.')
  const noncurrent = node
    .find('NoncurrentVersionExpiration')
    ?.only('NoncurrentDays', 'NewerNoncurrentVersions')
  const upload = node.find('AbortIncompleteMultipartUpload')?.only('DaysAfterInitiation')
  const rule = {
    id,
    isEnabled: status === 'Enabled',
    ...filterOf(node),
    ...expirationOf(node.find('Expiration')),
    noncurrentDays: numberOf(noncurrent?.require('NoncurrentDays'), 1, DAYS_MAX),
    noncurrentKept: numberOf(noncurrent?.find('NewerNoncurrentVersions'), 0, KEPT_MAX),
    uploadDays: numberOf(upload?.require('DaysAfterInitiation'), 1, DAYS_MAX),
  }
  const isNarrow = rule.tags.length > 0 || (rule.sizeAbove ?? rule.sizeBelow) !== undefined
  if (isNarrow && (upload || rule.expiresMarkers))
    throw s3Error('InvalidRequest', 'A rule for uploads or for delete markers can filter only by a prefix.')
  return rule
}

function filterOf(rule: XmlNode) {
  const [prefix, filter] = [rule.find('Prefix'), rule.find('Filter')?.only('And', ...CONDITIONS)]
  if (prefix && filter) throw malformedXml('A rule must have either a Prefix or a Filter.')
  if (!filter) return { isUnfiltered: prefix && (true as const), prefix: prefix?.text, tags: [] }
  if (filter.children.length > 1)
    throw malformedXml('A Filter with several conditions must wrap them in And.')
  const all = filter.find('And')?.only(...CONDITIONS) ?? filter
  const sizeAbove = numberOf(all.find('ObjectSizeGreaterThan'), 0)
  const sizeBelow = numberOf(all.find('ObjectSizeLessThan'), (sizeAbove ?? 0) + 1)
  return { prefix: all.find('Prefix')?.text, tags: tagsIn(all), sizeAbove, sizeBelow }
}

function expirationOf(node: XmlNode | undefined): Pick<LifecycleRule, 'days' | 'dateMs' | 'expiresMarkers'> {
  if (!node) return {}
  const [only, second] = node.only('Days', 'Date', 'ExpiredObjectDeleteMarker').children
  if (!only || second)
    throw malformedXml('Expiration requires one of Days, Date and ExpiredObjectDeleteMarker.')
  if (only.name === 'Days') return { days: numberOf(only, 1, DAYS_MAX) }
  if (only.name === 'Date') {
    const dateMs = /^\d{4}-\d\d-\d\d(?:T.*(?:Z|[+-][\d:]+))?$/.test(only.text)
      ? Date.parse(only.text)
      : Number.NaN
    if (dateMs % DAY_MS === 0) return { dateMs }
    throw invalid('Date must be midnight UTC, such as 2030-01-01T00:00:00Z.')
  }
  if (only.text !== 'true' && only.text !== 'false') throw malformedXml(`${only.name} must be true or false.`)
  return { expiresMarkers: only.text === 'true' }
}

function numberOf(node: XmlNode | undefined, min: number, max = Number.MAX_SAFE_INTEGER): number | undefined {
  if (!node) return undefined
  const number = /^\d+$/.test(node.text) ? Number(node.text) : -1
  if (number >= min && number <= max) return number
  throw invalid(`${node.name} must be a whole number from ${min} to ${max}.`)
}

function invalid(message: string) {
  return s3Error('InvalidArgument', message)
}

export function ruleFields(rule: LifecycleRule): XmlFields {
  const { prefix, tags, sizeAbove, sizeBelow, days, dateMs, expiresMarkers } = rule
  const all = {
    Prefix: prefix,
    ...tagFields(tags),
    ObjectSizeGreaterThan: sizeAbove,
    ObjectSizeLessThan: sizeBelow,
  }
  const count = [prefix, ...tags, sizeAbove, sizeBelow].filter(one => one !== undefined).length
  const date = dateMs === undefined ? undefined : new Date(dateMs)
  return {
    ID: rule.id,
    ...(rule.isUnfiltered ? all : { Filter: count > 1 ? { And: all } : all }),
    Status: rule.isEnabled ? 'Enabled' : 'Disabled',
    Expiration:
      (days ?? date ?? expiresMarkers) === undefined
        ? undefined
        : { Days: days, Date: date, ExpiredObjectDeleteMarker: expiresMarkers },
    NoncurrentVersionExpiration: rule.noncurrentDays && {
      NoncurrentDays: rule.noncurrentDays,
      NewerNoncurrentVersions: rule.noncurrentKept,
    },
    AbortIncompleteMultipartUpload: rule.uploadDays && { DaysAfterInitiation: rule.uploadDays },
  }
}
