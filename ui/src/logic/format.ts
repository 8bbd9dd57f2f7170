// Formats numbers, sizes and times.

export const short = (id: string): string => id.slice(0, 8);

export const plural = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`;

/** Formats a size in the megabytes of job files (1024 × 1024 bytes). */
export function megabytes(mb: number): string {
  if (mb < 1024) return `${Math.round(mb)} MB`;
  const gb = mb / 1024;
  return gb < 1024 ? `${trimmed(gb)} GB` : `${trimmed(gb / 1024)} TB`;
}

export function bytes(count: number): string {
  if (count < 1024) return `${count} B`;
  return count < 1024 * 1024 ? `${trimmed(count / 1024)} KB` : megabytes(count / 1024 / 1024);
}

export const megahertz = (mhz: number): string =>
  mhz < 1000 ? `${Math.round(mhz)} MHz` : `${trimmed(mhz / 1000)} GHz`;

const trimmed = (value: number): string =>
  value < 10 ? value.toFixed(1).replace(/\.0$/, '') : String(Math.round(value));

const UNITS: [number, string][] = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1000, 's'],
];

/** Formats a duration with up to two units: "2 min 5 s", "3 h", "450 ms". */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  const at = UNITS.findIndex(([size]) => ms >= size);
  const [size, unit] = UNITS[at] as [number, string];
  const whole = Math.floor(ms / size);
  const next = UNITS[at + 1];
  const rest = next ? Math.floor((ms % size) / next[0]) : 0;
  return whole < 10 && next && rest > 0 ? `${whole} ${unit} ${rest} ${next[1]}` : `${whole} ${unit}`;
}

/** Formats a relative time: "now", "3 h ago", "in 5 min". */
export function relative(ms: number, now: number): string {
  const apart = Math.abs(now - ms);
  if (apart < 1000) return 'now';
  const [size, unit] = UNITS.find(([one]) => apart >= one) as [number, string];
  const text = `${Math.floor(apart / size)} ${unit}`;
  return ms > now ? `in ${apart < 3_600_000 ? text : duration(apart)}` : `${text} ago`;
}

const two = (value: number): string => String(value).padStart(2, '0');

/** Formats a time as "2026-03-01 14:05:09". */
export function exact(ms: number, zone: 'local' | 'utc'): string {
  const d = new Date(ms);
  return zone === 'utc'
    ? `${d.toISOString().slice(0, 19).replace('T', ' ')} UTC`
    : `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

/** Converts an API time (nanoseconds or a string) to milliseconds. Go's zero time becomes 0. */
export function time(value: number | string | null | undefined): number {
  if (!value) return 0;
  if (typeof value === 'number') return value / 1e6;
  const ms = Date.parse(value);
  return Number.isNaN(ms) || ms <= 0 ? 0 : ms;
}

/** Formats a time as "Tue 22 Dec, 02:30". */
export function dayAndTime(ms: number, zone: 'local' | 'utc'): string {
  const d = new Date(ms);
  const [weekday, day, month] = new Date(zone === 'utc' ? ms : ms - d.getTimezoneOffset() * 60_000)
    .toUTCString()
    .split(/,? /);
  return `${weekday} ${Number(day)} ${month}, ${exact(ms, zone).slice(11, 16)}${zone === 'utc' ? ' UTC' : ''}`;
}

/** Parses the parent and launch time from a child job's ID. Returns undefined for other jobs. */
export function launchOf(id: string): { parent: string; at: number } | undefined {
  const found = /^(.+)\/(?:periodic|dispatch)-(\d{9,11})(?:-[^/]*)?$/.exec(id);
  return found ? { parent: found[1] ?? '', at: Number(found[2]) * 1000 } : undefined;
}

const BACKUP_ACTIONS: Record<string, string> = {
  verify: 'Backup check',
  list: 'Backup listing',
  restore: 'Restore',
  archive: 'Log archive',
  test: 'Restore test',
};

/** Names a job that the servers generate for a volume, such as `backup.host.db@verify-1a2b`. Returns other IDs as is. */
export function backupName(id: string): string {
  const found = /^backup\.(?:host|csi)\.([^@]+)@([a-z]*)/.exec(id);
  return found ? `${BACKUP_ACTIONS[found[2] ?? ''] ?? 'Backup'} of ${found[1]}` : id;
}
