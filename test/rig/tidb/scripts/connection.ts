/**
 * MySQL's text protocol on byte strings. Result files hold the exact bytes of statements, column
 * names and messages, in any character set; client libraries decode those.
 */
import { createHash } from "node:crypto";
import { connect } from "node:net";

export interface Login {
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  /** Supplies the file of a LOAD statement. */
  readonly readFile: (name: string) => string;
}

export interface Answer {
  columns: string[];
  rows: string[][];
  affectedRows: number;
  info: string;
  error: string | undefined;
}

export interface Connection {
  query(sql: string): Promise<Answer>;
  close(): void;
}

/** Protocol 4.1 with a database, local files, several statements and authentication plugins. */
const CAPABILITIES = "\x8d\xa2\x0b\x00";
const UTF8MB4_GENERAL_CI = "\x2d";
const MORE_RESULTS = 0x08;
const MAX_PACKET = 0xff_ffff;
const STATEMENT_MS = 90_000;

export async function openConnection(login: Login): Promise<Connection> {
  const { read, write, close } = packets(login.port);
  const greeting = await read();
  const at = greeting.indexOf("\0") + 5;
  const proof = scramble(
    login.password,
    greeting.slice(at, at + 8) + greeting.slice(at + 27, at + 39),
  );
  const header = `${CAPABILITIES}\0\0\0\0${UTF8MB4_GENERAL_CI}`.padEnd(32, "\0");
  write(
    `${header}${login.user}\0${String.fromCharCode(proof.length)}${proof}${login.database}\0mysql_native_password\0`,
  );
  let reply = await read();
  if (reply[0] === "\xfe") {
    write(proof);
    reply = await read();
  }
  if (reply[0] !== "\0") {
    close();
    throw new Error(`${login.user} cannot connect: ${errorOf(reply)}`);
  }

  async function query(sql: string): Promise<Answer> {
    write(`\x03${sql}`, 0);
    const answer: Answer = { columns: [], rows: [], affectedRows: 0, info: "", error: undefined };
    for (let status = MORE_RESULTS; (status & MORE_RESULTS) !== 0;) {
      let packet = await read();
      if (packet[0] === "\xfb") {
        const file = login.readFile(packet.slice(1));
        if (file !== "") write(file);
        write("");
      } else if (packet[0] === "\0") {
        const [affectedRows, next] = lengthAt(packet, 1);
        const [, end] = lengthAt(packet, next);
        answer.affectedRows = affectedRows;
        answer.info = strings(packet.slice(end + 4))[0] ?? "";
        status = packet.charCodeAt(end);
      } else if (packet[0] !== "\xff") {
        answer.columns = [];
        while (!isLast((packet = await read()))) answer.columns.push(strings(packet)[4] ?? "");
        while (!isLast((packet = await read()))) answer.rows.push(strings(packet));
        status = packet.charCodeAt(3);
      }
      if (packet[0] === "\xff") return { ...answer, error: errorOf(packet) };
    }
    return answer;
  }
  return { query, close };
}

interface Packets {
  readonly read: () => Promise<string>;
  readonly write: (payload: string, sequence?: number) => void;
  readonly close: () => void;
}

function packets(port: number): Packets {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true }).setEncoding("latin1");
  socket.on("timeout", () => socket.destroy(new Error(`no answer in ${STATEMENT_MS} ms`)));
  const chunks: AsyncIterator<string> = socket[Symbol.asyncIterator]();
  let [pending, next] = ["", 0];
  const take = async (size: number): Promise<string> => {
    while (pending.length < size) {
      socket.setTimeout(STATEMENT_MS);
      const chunk = await chunks.next();
      socket.setTimeout(0);
      if (chunk.done === true) throw new Error("the server closed the connection");
      pending += chunk.value;
    }
    const taken = pending.slice(0, size);
    pending = pending.slice(size);
    return taken;
  };
  const read = async (): Promise<string> => {
    const header = await take(4);
    next = header.charCodeAt(3) + 1;
    const payload = await take(integer(header.slice(0, 3)));
    return payload.length < MAX_PACKET ? payload : payload + (await read());
  };
  const write = (payload: string, sequence = next): void => {
    const size = Math.min(payload.length, MAX_PACKET);
    const header = String.fromCharCode(size & 0xff, (size >> 8) & 0xff, size >> 16, sequence);
    socket.write(header + payload.slice(0, size), "latin1");
    next = sequence + 1;
    if (size === MAX_PACKET) write(payload.slice(size));
  };
  return { read, write, close: () => void socket.destroy() };
}

const integer = (bytes: string): number =>
  Buffer.from(bytes, "latin1").reduceRight((sum, byte) => sum * 256 + byte, 0);
const isLast = (packet: string): boolean =>
  packet[0] === "\xff" || (packet[0] === "\xfe" && packet.length < 9);
const errorOf = (packet: string): string =>
  `Error ${integer(packet.slice(1, 3))} (${packet.slice(4, 9)}): ${packet.slice(9)}`;

function lengthAt(packet: string, at: number): [value: number, end: number] {
  const first = packet.charCodeAt(at);
  if (first < 0xfc) return [first, at + 1];
  const end = at + (first === 0xfc ? 3 : first === 0xfd ? 4 : 9);
  return [integer(packet.slice(at + 1, end)), end];
}

function strings(packet: string): string[] {
  const values: string[] = [];
  for (let at = 0; at < packet.length;) {
    const isNull = packet[at] === "\xfb";
    const [size, start] = lengthAt(packet, at);
    at = isNull ? start : start + size;
    values.push(isNull ? "NULL" : packet.slice(start, at));
  }
  return values;
}

function scramble(password: string, salt: string): string {
  if (password === "") return "";
  const sha1 = (data: string): string => createHash("sha1").update(data, "latin1").digest("binary");
  const hash = sha1(password);
  const mask = Buffer.from(sha1(salt + sha1(hash)), "latin1");
  return String.fromCharCode(...mask.map((byte, i) => byte ^ hash.charCodeAt(i)));
}
