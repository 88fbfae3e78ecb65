/** `sim web`: the live page, served or written. */
import { formatNumber } from "../batch/table.ts";
import { type Host, refuse } from "../batch/host.ts";

/** Where the page goes: to a port, 0 for any, or to a file. */
export interface Web {
  readonly port: number;
  readonly out?: string;
}

/** Serves the page until somebody stops it, or writes it. */
export async function runWeb({ port, out }: Web, host: Host): Promise<number> {
  if (out !== undefined) {
    const written = host.writeWeb(out);
    if (!written.ok) return refuse(host, `cannot write ${out}: ${written.problem}`, 1);
    host.write(`live page: ${out}, ${formatNumber(written.bytes)} bytes\n`);
    return 0;
  }
  const problem = await host.serveWeb(port, (address) => {
    host.write(`live page: ${address} (Ctrl-C stops it)\n`);
  });
  return problem === undefined ? 0 : refuse(host, `cannot serve the live page: ${problem}`, 1);
}
