export function knownFault(_: unknown): string | undefined { return undefined; }
