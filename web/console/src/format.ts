// How numbers, times and commands are written. Times are in the browser's time zone.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const whole = new Intl.NumberFormat("en");
const missing = "–";

type Figure = number | null | undefined;

export const count = (n: Figure): string => (n == null ? missing : whole.format(n));
export const short = (n: Figure): string =>
  n == null ? missing : compact.format(n < 10 ? Math.round(n * 10) / 10 : Math.round(n));
export const rate = (n: Figure): string => (n == null ? missing : `${short(n)}/s`);
export const percent = (share: Figure): string => (share == null ? missing : `${Math.round(share * 100)}%`);
export const plural = (n: number, noun: string): string => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

export const dollars = (n: Figure): string => (n == null ? missing : `$${n.toFixed(2)}`);

export const commitOf = ({ commit, dirty }: { commit?: string; dirty?: boolean }): string =>
  commit ? `${commit.slice(0, 7)}${dirty ? " with changes" : ""}` : "no commit";

/** Capitalizes a message, unless it starts with a name, as in "etl: ..." or "gold.revenue has ...". */
export const sentence = (text: string): string =>
  /^\S*[:._]/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

export function bytes(n: Figure): string {
  if (n == null) return missing;
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(n) / 10)));
  const value = n / 1024 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** The lag of a source of files is in bytes. */
export const lagOf = ({ lag, lag_bytes: size }: { lag?: number; lag_bytes?: number }): string =>
  !lag && size ? bytes(size) : short(lag ?? size);

export function duration(seconds: Figure): string {
  if (seconds == null) return missing;
  const size = Math.abs(seconds);
  if (size === 0) return "0 s";
  if (size < 1) return `${Math.round(seconds * 1000)} ms`;
  if (size < 90) return `${Number(seconds.toFixed(size < 10 ? 1 : 0))} s`;
  if (size < 5400) return `${Math.round(seconds / 60)} min`;
  if (size < 172800) return `${Number((seconds / 3600).toFixed(size < 36000 ? 1 : 0))} h`;
  return `${Math.round(seconds / 86400)} days`;
}

/** Says how long before now a time was. now is the server's time where that is known, because clocks differ. */
export function ago(time: string | undefined, now: string | number = Date.now()): string {
  if (!time) return missing;
  const seconds = Math.round((new Date(now).getTime() - Date.parse(time)) / 1000);
  if (Math.abs(seconds) < 3) return "just now";
  return seconds > 0 ? `${duration(seconds)} ago` : `in ${duration(-seconds)}`;
}

const two = (n: number): string => String(n).padStart(2, "0");

export const day = (d: Date): string => `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())}`;

export function dateTime(time: string | number | undefined): string {
  if (time === undefined) return missing;
  const d = new Date(time);
  return `${day(d)} ${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

/** Returns midnight at the start of the day that lies some days before today. */
export function daysAgo(days: number): Date {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() - days);
}

/** Returns a weir command for a POSIX shell. Words that are false or undefined are left out. */
export function command(...words: (string | number | false | undefined)[]): string {
  const quote = (word: string): string => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);
  return ["weir", ...words]
    .flatMap((word) => (word === false || word === undefined ? [] : quote(String(word))))
    .join(" ");
}

/** Removes the subtask and the operator from the start of a job's failure. Its page names the step instead. */
export const withoutPlace = (reason: string): string =>
  reason.replace(/^(task manager \S+: )?[^\n:"]+\/\d+: operator "[^"\n]*": /, "");
