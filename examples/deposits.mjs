// A MySQL application that repeats a transaction after any error, and so can pay twice.
//
//   npm install mysql2
//   rutile chaos --tidb PATH -- node deposits.mjs          fails
//   rutile chaos --tidb PATH -- node deposits.mjs fixed    passes
import { setTimeout as sleep } from "node:timers/promises";
import mysql from "mysql2/promise";

const DEPOSITS = 10;
const isFixed = process.argv.includes("fixed");

async function attempt(body) {
  const db = await mysql.createConnection(`mysql://root@${process.env.RUTILE_TIDB}/test`);
  try {
    await db.beginTransaction();
    const result = await body(db);
    await db.commit();
    return result;
  } finally {
    db.destroy();
  }
}

async function transact(body) {
  for (;;) {
    try {
      return await attempt(body);
    } catch (error) {
      console.log(`retrying after: ${error.message}`);
      await sleep(100);
    }
  }
}

await transact(async (db) => {
  await db.query(
    "CREATE TABLE IF NOT EXISTS accounts (owner VARCHAR(20) PRIMARY KEY, balance INT)",
  );
  await db.query("CREATE TABLE IF NOT EXISTS receipts (id INT PRIMARY KEY)");
  await db.query("INSERT IGNORE INTO accounts VALUES ('ann', 0)");
});

for (let id = 1; id <= DEPOSITS; id++) {
  await transact(async (db) => {
    const [receipt] = await db.execute("INSERT IGNORE INTO receipts VALUES (?)", [id]);
    // The receipt exists if an earlier attempt has committed, although it ended with an error.
    if (isFixed && receipt.affectedRows === 0) return;
    await db.query("UPDATE accounts SET balance = balance + 1 WHERE owner = 'ann'");
  });
}

const [[{ total }]] = await transact((db) =>
  db.query("SELECT SUM(balance) AS total FROM accounts"),
);
console.log(`${DEPOSITS} deposits gave a balance of ${total}`);
process.exitCode = Number(total) === DEPOSITS ? 0 : 1;
