/** Connects `engine/br/stored-files.ts` to a store's requests and to its storage. */
import { DataFileLoader } from "../../engine/br/stored-files.ts";
import type { ImportRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvFile } from "../config/tikv-schema.ts";
import type { Requests } from "../service/requests.ts";
import { dataFilePorts } from "./data-files.ts";

export function loadingDataFiles(settings: TikvFile): Requests["prepare"] {
  const loader = new DataFileLoader(dataFilePorts(settings));
  return (method, request) => {
    const source = method === "KvImport" ? (request as ImportRequest).file?.source : undefined;
    return source && loader.prepare(request as ImportRequest, source);
  };
}
