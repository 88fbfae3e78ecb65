import * as assert from "uvu/assert";
import { SqlMode } from "../../../../engine/coprocessor/evaluation/context.ts";
import {
  dateOfEpochDay,
  epochDay,
  packDate,
  weekdayOf,
} from "../../../../engine/coprocessor/time/calendar.ts";
import {
  readChunkTime,
  timeFromPacked,
  timeToPacked,
  writeChunkTime,
} from "../../../../engine/coprocessor/time/codec.ts";
import {
  DATE,
  DATETIME,
  formatTime,
  makeTime,
  TIMESTAMP,
} from "../../../../engine/coprocessor/time/time.ts";
import { requestZone, UTC } from "../../../../engine/coprocessor/evaluation/zone.ts";
import { platformZones } from "../../../../server/coprocessor/zones.ts";
import { suite } from "../../../harness.ts";
import { MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import {
  check,
  constant,
  date,
  datetime,
  dec,
  real,
  time,
} from "../../../rig/coprocessor/values/calls.ts";

const test = suite("coprocessor/time");
const zone = platformZones("America/New_York")!;

test("the calendar agrees with the platform's for a full cycle of leap years", () => {
  for (let day = -719_528; day < -719_528 + 146_200; day++) {
    const utc = new Date(day * 86_400_000);
    const ymd = packDate(utc.getUTCFullYear(), utc.getUTCMonth() + 1, utc.getUTCDate());
    assert.ok(
      dateOfEpochDay(day) === ymd && epochDay(ymd) === day && weekdayOf(ymd) === utc.getUTCDay(),
      `day ${day}`,
    );
  }
});

test("only a TIMESTAMP is stored in UTC, and chunks hold local time", () => {
  const packed = 0x19b2_baa7_bb01_e240n;
  assert.is(formatTime(timeFromPacked(packed, DATETIME, 6, zone)), "2024-02-29 10:30:59.123456");
  const local = timeFromPacked(packed, TIMESTAMP, 6, zone);
  assert.is(formatTime(local), "2024-02-29 05:30:59.123456");
  assert.is(timeToPacked(local, zone), packed);
  assert.is(formatTime(timeFromPacked(0n, TIMESTAMP, -1, zone)), "0000-00-00 00:00:00");
  const view = new DataView(new ArrayBuffer(8));
  writeChunkTime(local, view, 0);
  assert.is(view.getBigUint64(0, true), 0x1fa0_ba57_bb1e_240dn);
  assert.equal(readChunkTime(view, 0, TIMESTAMP, 6), local);
});

test("a zone comes from its name, or else from the offset", () => {
  assert.is(requestZone("", 0, platformZones), UTC);
  assert.is(requestZone("", 19_800, platformZones)?.offsetAt(0), 19_800);
  assert.is(requestZone("Asia/Shanghai", 0, platformZones)?.offsetAt(-3e9), 29_143);
  assert.is(requestZone("No/Such", 0, platformZones), undefined);
});

test("Unix times follow changes of the offset", () => {
  check("FromUnixTime1Arg", [dec("1710053999.4")], "2024-03-10 01:59:59", { zone, decimal: 0 });
  check("FromUnixTime1Arg", [dec("1710053999.5")], "2024-03-10 03:00:00", { zone, decimal: 0 });
  check("FromUnixTime2Arg", [dec("-1"), "%Y"], "NULL");
  check("UnixTimestampInt", [datetime("2024-03-10 02:30:00")], "1710054000", { zone });
  check("UnixTimestampInt", [datetime("2024-11-03 01:30:00")], "1730611800", { zone });
  check("UnixTimestampDec", [datetime("1970-01-01 00:00:01.25")], "1.25", { decimal: 2 });
  check("UnixTimestampInt", [date("1969-12-31")], "0");
  check("CastTimeAsTime", [datetime("2024-03-10 02:30:00")], "2024-03-10 03:00:00 !8179", {
    zone,
    tp: TIMESTAMP,
  });
  check("CastTimeAsTime", [date("2039-01-01")], "NULL !1292", { tp: TIMESTAMP });
});

test("strings become dates by MySQL's lenient rules", () => {
  for (const [text, expected] of Object.entries({
    "70/1/1 1.2.3": "1970-01-01 01:02:03",
    "2402291030.5": "2024-02-29 10:30:05",
    "1999-12-31 23:59:59.5": "2000-01-01 00:00:00",
    "2024-02-29T01:00:00+05:30": "2024-02-28 19:30:00",
    "2024-00-00": "2024-00-00 00:00:00",
    "2024-02-29 10:30:59.12x": "2024-02-29 10:30:59 !1292",
    "2024-02-29 10:30:59+15:00": "NULL !1292",
    "2023-02-29": "NULL !1292",
    "2023-02-2x": "NULL !8034",
  }))
    check("CastStringAsTime", [text], expected);
});

test("flags and SQL mode decide what an invalid date does", () => {
  check("CastStringAsTime", ["2024-00-00"], "error 1292", { flags: 0 });
  check("CastStringAsTime", ["0000-00-00"], "NULL !1292", { sqlMode: SqlMode.NoZeroDate });
  check("CastStringAsTime", ["2023-02-31"], "2023-02-31", {
    tp: DATE,
    sqlMode: SqlMode.AllowInvalidDates,
  });
  check("Date", [date("2024-00-00")], "NULL !1292", { sqlMode: SqlMode.NoZeroInDate });
  check("DayOfWeek", [date("2024-00-00")], "NULL !1292");
});

test("strings become durations, clipped to the range of TIME", () => {
  for (const [text, expected] of Object.entries({
    "1 2:3:4": "26:03:04",
    "- 1 : 2": "-01:02:00",
    "1234.5": "00:12:35",
    "20240229103059": "10:30:59",
    "839:00:00": "838:59:59 !1292",
    "9223372036854775807": "838:59:59 !1292",
    "9223372036854775808": "NULL !1292",
    "1:": "00:00:01 !1292",
    "12:60": "NULL !1292",
  }))
    check("CastStringAsDuration", [text], expected);
});

test("times convert to and from numbers", () => {
  check("CastIntAsTime", [691_231], "2069-12-31", { tp: DATE });
  check("CastIntAsTime", [100], "NULL !1292");
  check("CastDecimalAsTime", [dec("20240229235959.5")], "2024-03-01 00:00:00");
  check("CastIntAsDuration", [8_390_000], "NULL !1690");
  check("CastTimeAsInt", [datetime("1999-12-31 23:59:59.5")], "20000101000000");
  check("CastDurationAsDecimal", [time("-01:02:03.45")], "-10203.45");
});

test("the current time is that of the request", () => {
  const now = { nowMs: Date.UTC(2024, 2, 1, 2, 0, 0, 126), zone };
  check("SysDateWithFsp", [2], "2024-02-29 21:00:00.13", now);
  check("CastDurationAsTime", [time("-01:00:00")], "2024-02-28 23:00:00", now);
});

test("weeks follow all eight modes", () => {
  for (const [mode, week] of [1, 0, 1, 53, 1, 0, 1, 52].entries())
    check("WeekWithMode", [date("2021-01-03"), mode], String(week));
  check("WeekWithMode", [date("2021-01-03"), null], "NULL");
  check(
    "DateFormatSig",
    [datetime("2024-12-31 00:05:06"), "%x-%v %a %D %b %j %r %%"],
    "2025-01 Tue 31st Dec 366 12:05:06 AM %",
  );
});

test("intervals keep to the calendar and to its range", () => {
  check("AddDateDatetimeInt", [date("2024-01-31"), 1, "MONTH"], "2024-02-29");
  check("SubDateDatetimeInt", [date("2024-01-01"), 1, "SECOND"], "2023-12-31 23:59:59");
  check(
    "AddDateStringString",
    ["2024-01-01", "-1 2:3:4.5", "DAY_MICROSECOND"],
    "2023-12-30 21:56:55.500000",
  );
  check("AddDateIntDecimal", [20_240_101, dec("1.2"), "YEAR_MONTH"], "2025-03-01");
  check("AddDateStringString", ["2024-01-01", "1x", "DAY"], "2024-01-02 !1292");
  check("AddDateDatetimeInt", [date("9999-12-31"), 1, "DAY"], "NULL !1441");
  check("AddDateDatetimeInt", [date("2024-01-01"), 2n ** 62n, "WEEK"], "NULL !1441");
  check("SubDateDurationReal", [time("00:00:01"), real(1.5), "SECOND"], "-00:00:00.5", {
    decimal: 1,
  });
  check("AddDateDatetimeInt", [date("2024-01-01"), 1, "AGE"], "error 1105");
});

test("differences count complete units", () => {
  check("TimestampDiff", ["MONTH", date("2024-01-31"), date("2024-02-29")], "0");
  check(
    "TimestampDiff",
    ["MICROSECOND", datetime("9999-12-31 23:59:59.999999"), date("0001-01-01")],
    "-315537897599999999",
  );
  check("DateDiff", [date("2024-03-01"), datetime("2024-02-28 23:00:00")], "2");
  check("PeriodDiff", [6912, 7001], "1199");
  check("PeriodAdd", [202_413, 1], "error 1210");
});

test("dates and times are built from parts", () => {
  check("MakeDate", [24, 60], "2024-02-29");
  check("FromDays", [365], "0000-00-00");
  check("FromDays", [719_528], "1970-01-01");
  check("MakeTime", [-900, 1, real(1)], "-838:59:59");
  check("MakeTime", [1, 60, real(1)], "NULL");
});

test("an infinite double, which DEGREES can return, is an invalid date", () => {
  check("AddDateRealInt", [real(Infinity), 1, "DAY"], "NULL !1292");
});

test("a YEAR beyond the range of a time keeps its low 14 bits", () => {
  check("CastIntAsTime", [constant(MysqlType.Year, 16_384 + 2024)], "2024-00-00 00:00:00");
  check("CastIntAsTime", [constant(MysqlType.Year, -(2n ** 63n))], "0000-00-00 00:00:00");
});

test("COALESCE gives a time the precision of its result type", () => {
  const value = constant(MysqlType.Datetime, makeTime(packDate(2000, 1, 2), 0, DATETIME, 0));
  check("CoalesceTime", [null, value], "2000-01-02 00:00:00.000", { decimal: 3 });
});

test.run();
