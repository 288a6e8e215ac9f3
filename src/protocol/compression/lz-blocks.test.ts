import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { compile } from 'watr'

test('the WebAssembly module is the assembled form of its source', async () => {
  const code = compile(readFileSync(new URL('lz-blocks.wat', import.meta.url), 'utf8'))
  const lines = Buffer.from(code)
    .toString('base64')
    .replace(/.{1,100}/g, '$&\n')
  await expect(
    `/** The assembled form of \`lz-blocks.wat\`, in base64. Written by \`npm run unit -- lz-blocks -u\`. */
export const LZ_BLOCKS_WASM = \`\n${lines}\`\n`,
  ).toMatchFileSnapshot('lz-blocks-wasm.ts')
})
