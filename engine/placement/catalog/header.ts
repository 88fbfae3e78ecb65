/** The header of PD's responses. */
import { ResponseHeader } from "../../protocol/gen/pdpb.ts";
import type { Catalog } from "./catalog.ts";

export const header = (catalog: Catalog): ResponseHeader => ({
  clusterId: catalog.clusterId ?? 0n,
  error: undefined,
});
