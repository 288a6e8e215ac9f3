import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { compile } from 'watr'
import optimize from 'watr/optimize'

test.each([
  ['lz-blocks', 'LZ_BLOCKS_WASM'],
  ['zstd-entropy', 'ZSTD_ENTROPY_WASM'],
])('the WebAssembly module %s is the assembled form of its source', async (name, constant) => {
  const source = readFileSync(new URL(`${name}.wat`, import.meta.url), 'utf8')
  // A runtime that does not inline calls itself would take twice as long.
  const code = compile(optimize(source, 'inline' as never)) // its types lack the names of passes
  const lines = Buffer.from(code)
    .toString('base64')
    .replace(/.{1,100}/g, '$&\n')
  await expect(
    `/** The assembled form of \`${name}.wat\`, in base64. Written by \`npm run unit -- wasm-modules -u\`. */
export const ${constant} = \`\n${lines}\`\n`,
  ).toMatchFileSnapshot(`${name}-wasm.ts`)
})
