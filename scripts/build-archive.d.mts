export function writeArchive(folder: string, libraries: Readonly<Record<string, string>>): void
