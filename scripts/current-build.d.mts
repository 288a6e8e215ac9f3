export function currentBuild(): string
