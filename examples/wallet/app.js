import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";
import { Hono } from "hono";
import { HTTPException } from "hono/http-exception";
import { jwt, sign } from "hono/jwt";
import { balances, credit, db, list, payments, receipts, transact, users } from "./db.js";

const OPENING_BALANCE = 1000;
const FEES = { transfer: 0, payout: 1 };
const derive = promisify(scrypt);
const isName = (value) => typeof value === "string" && /^[\w-]{1,64}$/.test(value);
const refuse = (status, message) => new HTTPException(status, { message });
const body = async (c) => (await c.req.json().catch(() => null)) ?? {};

async function credentials(c) {
  const { name, password } = await body(c);
  if (!isName(name) || typeof password !== "string" || !password)
    throw refuse(400, "bad name or password");
  return { name, password };
}

export function createApp({ secret = process.env.JWT_SECRET } = {}) {
  if (!secret) throw new Error("JWT_SECRET is not set");
  const app = new Hono();
  const auth = jwt({ secret, alg: "HS256" });

  app.post("/users", async (c) => {
    const { name, password } = await credentials(c);
    const salt = randomBytes(16).toString("hex");
    const hash = (await derive(password, salt, 32)).toString("hex");
    await transact(async (t) => {
      if (await users.get(t, [name])) throw refuse(409, "name taken");
      await users.put(t, [name], { salt, hash });
      await balances.put(t, [name], OPENING_BALANCE);
    });
    return c.json({ name }, 201);
  });

  app.post("/login", async (c) => {
    const { name, password } = await credentials(c);
    const user = await users.get(db(), [name]);
    const hash = await derive(password, user?.salt ?? "", 32);
    if (!user || !timingSafeEqual(hash, Buffer.from(user.hash, "hex")))
      throw refuse(401, "login failed");
    return c.json({
      token: await sign({ sub: name, exp: Math.floor(Date.now() / 1000) + 3600 }, secret),
    });
  });

  app.get("/account", auth, async (c) => {
    const name = c.get("jwtPayload").sub;
    const reader = await db().snapshot();
    return c.json({
      balance: await balances.get(reader, [name]),
      sent: await list(payments, reader, name),
      received: await list(receipts, reader, name),
    });
  });

  app.put("/payments/:id", auth, async (c) => {
    const from = c.get("jwtPayload").sub;
    const id = c.req.param("id");
    const { kind, to, amount } = await body(c);
    if (!isName(id) || !isName(to) || !Object.keys(FEES).includes(kind))
      throw refuse(400, "bad payment");
    if (!Number.isSafeInteger(amount) || amount < 1) throw refuse(400, "bad amount");

    const result = await transact(async (t) => {
      const known = await payments.get(t, [from, id]);
      if (known) return known;
      const cost = amount + FEES[kind];
      if ((await balances.get(t, [from])) < cost) throw refuse(402, "insufficient funds");
      await credit(t, from, -cost);
      if (kind === "transfer") {
        if (!(await users.get(t, [to]))) throw refuse(404, "no such recipient");
        await credit(t, to, amount);
      }
      const payment = {
        id,
        from,
        kind,
        to,
        amount,
        cost,
        ...(kind === "payout" ? { status: "pending", dueMs: Date.now() } : { status: "paid" }),
      };
      await payments.put(t, [from, id], payment);
      return payment;
    });
    if (result.kind !== kind || result.to !== to || result.amount !== amount)
      throw refuse(409, "id in use");
    return c.json(result);
  });

  app.onError((error, c) => {
    if (error instanceof HTTPException) return c.json({ error: error.message }, error.status);
    console.error(error);
    return c.json({ error: "try again" }, 503);
  });
  return app;
}
