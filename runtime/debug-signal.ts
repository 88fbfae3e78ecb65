/**
 * On SIGUSR1 Node opens its debugger, which admits every local user. A listener replaces that
 * handler. `--inspect` still works. Where there is no such signal, the listener has no effect.
 */
export function ignoreDebugSignal(): void {
  process.on("SIGUSR1", () => undefined);
}
