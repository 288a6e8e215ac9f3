/** Reduces a screenshot to 256 colours, which makes its file about a third of the size. */
import { crc32, deflateSync, inflateSync } from 'node:zlib'

const COLOURS_MAX = 256
/** A colour with this many pixels is a background, whose exact shade matters. */
const AREA_PIXELS = 500
/** Rarer colours are the edges of letters and lines. They share an entry within this squared distance. */
const DISTANCE_MIN = 200

/** Returns a screenshot of Chromium as a PNG with a palette. */
export function smallPng(png: Buffer): Buffer {
  const [width, height] = [png.readUInt32BE(16), png.readUInt32BE(20)]
  const pixels = decode(png, width, height)
  const counts = new Map<number, number>()
  for (const colour of pixels) counts.set(colour, (counts.get(colour) ?? 0) + 1)

  const palette: number[] = []
  for (const [colour, count] of [...counts].sort((a, b) => b[1] - a[1])) {
    const isNeeded = count >= AREA_PIXELS || palette.every(other => distance(colour, other) > DISTANCE_MIN)
    if (isNeeded && palette.push(colour) === COLOURS_MAX) break
  }
  const indexes = new Map(Array.from(counts.keys(), colour => [colour, nearest(palette, colour)]))
  // Each row begins with the number of its filter, and 0 is none.
  const rows = Buffer.alloc(height + pixels.length)
  for (const [at, colour] of pixels.entries()) rows[at + Math.floor(at / width) + 1] = indexes.get(colour)!

  return Buffer.concat([
    png.subarray(0, 8),
    chunk('IHDR', Buffer.concat([png.subarray(16, 24), Buffer.of(8, 3, 0, 0, 0)])), // 8 bits, with a palette
    chunk('PLTE', Buffer.from(palette.flatMap(channelsOf))),
    chunk('IDAT', deflateSync(rows, { level: 9 })),
    chunk('IEND', Buffer.alloc(0)),
  ])
}

/** Returns each pixel as 0xRRGGBB. */
function decode(png: Buffer, width: number, height: number): Uint32Array {
  const pixelBytes = { 2: 3, 6: 4 }[png[25]!]
  if (!pixelBytes || png[24] !== 8 || png[28] !== 0) throw new Error('the PNG is not plain 8-bit RGB or RGBA')
  const parts: Buffer[] = []
  for (let at = 8; at < png.length; at += 12 + png.readUInt32BE(at))
    if (png.toString('latin1', at + 4, at + 8) === 'IDAT')
      parts.push(png.subarray(at + 8, at + 8 + png.readUInt32BE(at)))
  const rows = inflateSync(Buffer.concat(parts))
  const rowBytes = width * pixelBytes
  const pixels = new Uint32Array(width * height)
  let above = Buffer.alloc(rowBytes)
  for (let y = 0; y < height; y++) {
    const start = y * (rowBytes + 1) + 1
    const row = rows.subarray(start, start + rowBytes)
    for (let at = 0; at < rowBytes; at++) {
      const before = at - pixelBytes
      row[at]! += predict(rows[start - 1]!, row[before] ?? 0, above[at]!, above[before] ?? 0)
    }
    for (let x = 0; x < width; x++) pixels[y * width + x] = row.readUIntBE(x * pixelBytes, 3)
    above = row
  }
  return pixels
}

/** The five filters of PNG: none, left, up, their average, and Paeth. */
function predict(filter: number, left: number, up: number, corner: number): number {
  if (filter < 4) return [0, left, up, (left + up) >> 1][filter]!
  const error = (value: number) => Math.abs(left + up - corner - value)
  if (error(left) <= error(up) && error(left) <= error(corner)) return left
  return error(up) <= error(corner) ? up : corner
}

function channelsOf(colour: number): number[] {
  return [colour >> 16, (colour >> 8) & 0xff, colour & 0xff]
}

function distance(one: number, other: number): number {
  const others = channelsOf(other)
  return channelsOf(one).reduce((sum, value, at) => sum + (value - others[at]!) ** 2, 0)
}

function nearest(palette: readonly number[], colour: number): number {
  const distances = palette.map(other => distance(colour, other))
  return distances.indexOf(Math.min(...distances))
}

function chunk(type: string, data: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)])
  bytes.writeUInt32BE(data.length)
  bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4)
  return bytes
}
