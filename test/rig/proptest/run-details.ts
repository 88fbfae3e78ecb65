import * as fc from "fast-check";

/** Runs a property, and resolves to its details even if it fails. */
export function detailsOf<Ts>(
  property: fc.Property<Ts>,
  parameters: Omit<fc.Parameters<Ts>, "plugins"> = {},
): Promise<fc.RunDetails<Ts>> {
  return new Promise((resolve, reject) => {
    const plugins = [() => ({ onAllRunsComplete: resolve })];
    fc.assert(property, { ...parameters, noDefaultPlugins: true, plugins }).catch(reject);
  });
}
