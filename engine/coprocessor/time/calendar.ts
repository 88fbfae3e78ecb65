/**
 * The proleptic Gregorian calendar, and MySQL's day and week numbers. A date is one integer,
 * `(year * 13 + month) * 32 + day`, which sorts like the date and allows a month or day of zero.
 */

/** MySQL's day number (`TO_DAYS`) of 1970-01-01. */
export const EPOCH_DAY_NUMBER = 719_528;
export const MAX_YEAR = 9999;

const DAYS_PER_400_YEARS = 146_097;
/** The number of days from 0000-03-01 to 1970-01-01. */
const DAYS_BEFORE_EPOCH = 719_468;

export const packDate = (year: number, month: number, day: number): number =>
  (year * 13 + month) * 32 + day;
export const yearOf = (ymd: number): number => Math.floor((ymd >> 5) / 13);
export const monthOf = (ymd: number): number => (ymd >> 5) % 13;
export const dayOf = (ymd: number): number => ymd & 31;

export const hasZeroComponent = (ymd: number): boolean => monthOf(ymd) === 0 || dayOf(ymd) === 0;

export const isCalendarDate = (ymd: number): boolean =>
  !hasZeroComponent(ymd) && dayOf(ymd) <= daysInMonth(yearOf(ymd), monthOf(ymd));

/** Month zero has 31 days. */
export function daysInMonth(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

/** Two-digit years mean 1970 to 2069. */
export function fullYear(year: number): number {
  if (year >= 100) return year;
  return year + (year < 70 ? 2000 : 1900);
}

/** Days since 1970-01-01. A day beyond the end of its month counts into the next month. */
export const epochDay = (ymd: number): number => daysTo(yearOf(ymd), monthOf(ymd), dayOf(ymd));

/** The inverse of `epochDay`. */
export function dateOfEpochDay(days: number): number {
  const sinceMarch = days + DAYS_BEFORE_EPOCH;
  let year = Math.floor(((sinceMarch + 2) * 400) / DAYS_PER_400_YEARS);
  if (daysToMarch(year) > sinceMarch) year -= 1;
  const ofYear = sinceMarch - daysToMarch(year);
  const month = Math.floor((5 * ofYear + 2) / 153);
  const day = ofYear - daysFromMarch(month) + 1;
  return month < 10 ? packDate(year, month + 3, day) : packDate(year + 1, month - 9, day);
}

/** `TO_DAYS`. For MySQL, year zero has no leap day. */
export function dayNumber(ymd: number): number {
  return epochDay(ymd) + EPOCH_DAY_NUMBER + (ymd < packDate(0, 3, 0) ? 1 : 0);
}

/** Sunday is 0. */
export const weekdayOf = (ymd: number): number => modulo(epochDay(ymd) + 4, 7);

export const dayOfYear = (ymd: number): number => dayNumber(ymd) - newYear(yearOf(ymd)) + 1;

/**
 * `WEEK(date, mode)`, and the year that the week belongs to. Bit 0 of the mode starts weeks on
 * Monday. With bit 1, a week belongs to one year as a whole, so there is no week 0.
 */
export function weekOf(ymd: number, mode: number): { year: number; week: number } {
  const day = dayNumber(ymd);
  let year = yearOf(ymd);
  if ((mode & 2) !== 0) {
    if (day < firstWeekStart(year, mode)) year -= 1;
    else if (day >= firstWeekStart(year + 1, mode)) year += 1;
  }
  return { year, week: Math.floor((day - firstWeekStart(year, mode)) / 7) + 1 };
}

function firstWeekStart(year: number, mode: number): number {
  const fromMonday = (mode & 1) !== 0;
  const fourDaysSuffice = fromMonday !== ((mode & 4) !== 0);
  const inFirstWeek = newYear(year) + (fourDaysSuffice ? 3 : 6);
  return inFirstWeek - modulo(inFirstWeek + (fromMonday ? 5 : 6), 7);
}

const newYear = (year: number): number =>
  daysTo(year, 1, 1) + EPOCH_DAY_NUMBER + (year <= 0 ? 1 : 0);

/** Counts years from March, which puts the leap day last. */
function daysTo(year: number, month: number, day: number): number {
  const months =
    month > 2
      ? daysToMarch(year) + daysFromMarch(month - 3)
      : daysToMarch(year - 1) + daysFromMarch(month + 9);
  return months + day - 1 - DAYS_BEFORE_EPOCH;
}

const daysToMarch = (year: number): number =>
  year * 365 + Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
const daysFromMarch = (months: number): number => Math.floor((153 * months + 2) / 5);
const modulo = (a: number, b: number): number => ((a % b) + b) % b;
