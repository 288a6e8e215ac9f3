/** Instantiates the WebAssembly modules of this folder. Each has its own memory, which never grows. */

export const WASM_PAGE_BYTES = 64 << 10

export type WasmInstance<Exports> = Exports & { readonly memory: Buffer }

/** The types of Node do not declare WebAssembly. */
declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer }
  Module: new (code: Uint8Array) => object
  Instance: new (module: object, imports: object) => { exports: object }
}

/** Returns null if this process cannot run WebAssembly. */
export function instantiateWasm<Exports>(
  base64: string,
  memoryBytes: number,
  imports: object = {},
): WasmInstance<Exports> | null {
  try {
    const pages = Math.ceil(memoryBytes / WASM_PAGE_BYTES)
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages })
    const module = new WebAssembly.Module(Buffer.from(base64, 'base64'))
    const { exports } = new WebAssembly.Instance(module, { host: { memory, ...imports } })
    return { memory: Buffer.from(memory.buffer), ...(exports as Exports) }
  } catch {
    return null // `--jitless`, or a limit on the address space
  }
}
