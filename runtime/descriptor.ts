import { closeSync, openSync } from "node:fs";

export interface Descriptor extends Disposable {
  readonly fd: number;
}

/** Opens a file for a `using` declaration, which closes it. */
export function openDescriptor(path: string, flags: string, mode?: number): Descriptor {
  const fd = openSync(path, flags, mode);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
