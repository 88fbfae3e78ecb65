/**
 * Refuses `backup.Backup`, which is not served. BR and TiDB's `BACKUP` retry a failed call for
 * ever, and hold a GC safe point meanwhile. They give up at a store's eleventh response with an
 * error.
 */
import { lengthPrefix, stringField } from "../../engine/protocol/writer.ts";
import type { Codec, Service } from "../grpc/method.ts";
import type { Handler } from "../grpc/server-call.ts";

const REFUSAL = "Rutile does not serve BACKUP or BR: use `rutile backup`";
const RESPONSES = 11;
/** Of `BackupResponse.error`, and of `Error.msg`. */
const FIRST_FIELD_TAG = 1 * 8 + 2;

/** Writes a response with an error message, and ignores the fields of a request. */
const CODEC: Codec<string> = {
  write(writer, message) {
    const before = writer.size;
    stringField(writer, FIRST_FIELD_TAG, message);
    lengthPrefix(writer, FIRST_FIELD_TAG, before);
  },
  decode: () => ({ ok: true, value: "" }),
};

export const BACKUP_SERVICE: Service = {
  name: "backup.Backup",
  methods: {
    backup: {
      path: "/backup.Backup/backup",
      request: CODEC,
      response: CODEC,
      clientStreaming: false,
      serverStreaming: true,
    },
  },
};

export const refuseBackup: Handler = {
  message(call) {
    for (let i = 0; i < RESPONSES; i++) call.send(REFUSAL);
    call.end();
  },
};
