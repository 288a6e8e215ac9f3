export const entryPoints: readonly { name: string; specifier: string; hasCommonjs: boolean }[]
export const programs: readonly string[]
export const standalonePrograms: readonly string[]
