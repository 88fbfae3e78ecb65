import { serve } from "@hono/node-server";
import { createApp } from "./app.js";
import { runWorker } from "./worker.js";

const { HOST = "127.0.0.1", PORT = 3001 } = process.env;
if (process.argv[2] === "worker") await runWorker();
else serve({ fetch: createApp().fetch, hostname: HOST, port: Number(PORT) });
