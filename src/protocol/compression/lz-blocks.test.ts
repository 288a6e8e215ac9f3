import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { compile } from 'watr'
import optimize from 'watr/optimize'

test('the WebAssembly module is the assembled form of its source', async () => {
  const source = readFileSync(new URL('lz-blocks.wat', import.meta.url), 'utf8')
  // Node 22 does not inline calls itself, and would take twice as long.
  const code = compile(optimize(source, 'inline' as never)) // its types lack the names of passes
  const lines = Buffer.from(code)
    .toString('base64')
    .replace(/.{1,100}/g, '$&\n')
  await expect(
    `/** The assembled form of \`lz-blocks.wat\`, in base64. Written by \`npm run unit -- lz-blocks -u\`. */
export const LZ_BLOCKS_WASM = \`\n${lines}\`\n`,
  ).toMatchFileSnapshot('lz-blocks-wasm.ts')
})
