/** Runs the embedded guide's `db.ts` under Next.js, without a configuration. */
import assert from "node:assert/strict";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { Application } from "./dev-server.ts";

/** Pages and routes get separate copies of this module and of the package, but share the client. */
const REGISTER = `
import { ClientError } from "rutile/client";
import { client, edition } from "../db";
export async function register() {
  const result = await client.transaction((t) => t.insert("greeting", "")).catch((error) => {
    if (error instanceof ClientError) return error.reason;
    throw error;
  });
  return "db " + edition + ", " + result;
}`;

const GREETING = `
import { client } from "../db";
export const GET = async () => new Response(await client.get("greeting"));`;

const FILES = {
  "app/register.ts": REGISTER,
  "app/layout.jsx": `
    const Layout = ({ children }) => <html><body>{children}</body></html>;
    export { Layout as default };`,
  "app/page.jsx": `
    import { register } from "./register";
    export const dynamic = "force-dynamic";
    const Page = async () => <p>{await register()}</p>;
    export { Page as default };`,
  "app/api/route.js": `
    import { register } from "../register";
    export const GET = async () => new Response(await register());`,
};

export async function checkNext(project: string, pd: string = ""): Promise<void> {
  const app = new Application(project);
  const shows = async (edition: number): Promise<void> => {
    for (const path of ["/", "/api"]) await app.shows(new RegExp(`db ${edition}, exists`), path);
  };
  try {
    for (const [name, text] of Object.entries(FILES)) app.write(name, text);
    await app.restart("npx next dev --hostname 127.0.0.1", pd);
    await shows(1);
    await app.run("npx tsx seed.ts", pd);
    app.editDb(2);
    await shows(2);
    // The development server still has the database open.
    assert.doesNotMatch(await app.run("npx next build", pd, true), /Turbopack build encountered/);
    await app.restart("npx next start --hostname 127.0.0.1", pd);
    await shows(2);
    if (pd === "") await checkStandalone(app);
  } finally {
    await app.end();
  }
}

/** This server changes its working directory, and must still find what a script writes. */
async function checkStandalone(app: Application): Promise<void> {
  app.write(
    "next.config.mjs",
    `const config = { output: "standalone" };\nexport { config as default };`,
  );
  app.write("app/greeting.js", GREETING);
  app.write("app/greeting/route.js", `export { GET } from "../greeting";`);
  await app.run("npx next build");
  await app.restartStandalone();
  await app.run("npx rutile ctl put greeting later --data-dir data");
  await app.shows(/^later$/, "/greeting");
}

export const checkNextOnCluster = (project: string, cli: string): Promise<void> =>
  withNodes(async (nodes) => {
    const pd = await nodes.member("pd");
    await Promise.all([pd, await nodes.store("store", [pd])].map((one) => one.start(cli)));
    await checkNext(project, pd.address);
  });
