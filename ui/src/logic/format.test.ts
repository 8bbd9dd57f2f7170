import { expect, test } from 'vitest';
import { backupName, bytes, dayAndTime, duration, exact, launchOf, megabytes, relative, time } from './format';

test('sizes', () => {
  expect([0, 64, 1024, 1536, 10_000_000].map(megabytes)).toEqual(['0 MB', '64 MB', '1 GB', '1.5 GB', '9.5 TB']);
  expect([0, 1000, 2048, 5 * 1024 * 1024].map(bytes)).toEqual(['0 B', '1000 B', '2 KB', '5 MB']);
});

test('durations and times', () => {
  expect([450, 5000, 125_000, 3_600_000, 86_400_000 * 12].map(duration)).toEqual([
    '450 ms',
    '5 s',
    '2 min 5 s',
    '1 h',
    '12 d',
  ]);
  const now = Date.UTC(2026, 2, 1, 12);
  expect(relative(now - 3 * 3_600_000, now)).toBe('3 h ago');
  expect(relative(now + 5 * 60_000, now)).toBe('in 5 min');
  expect(relative(now + 110 * 60_000, now)).toBe('in 1 h 50 min');
  expect(relative(now, now)).toBe('now');
  expect(exact(now, 'utc')).toBe('2026-03-01 12:00:00 UTC');
});

test('API times are nanoseconds or strings, and the zero time is unset', () => {
  expect(time(1_797_774_104_000_000_000)).toBe(1_797_774_104_000);
  expect(time('2026-12-20T13:41:47Z')).toBe(Date.UTC(2026, 11, 20, 13, 41, 47));
  expect([time(0), time(null), time(''), time('0001-01-01T00:00:00Z')]).toEqual([0, 0, 0, 0]);
});

test('a run is named by its time', () => {
  const launch = launchOf('shop/nightly/periodic-1797906600');
  expect(launch?.parent).toBe('shop/nightly');
  expect(dayAndTime(launch?.at ?? 0, 'utc')).toBe('Tue 22 Dec, 02:30 UTC');
  expect(launchOf('resize/dispatch-1797906600-1a2b3c4d')?.parent).toBe('resize');
  expect(launchOf('periodic-1797906600')).toBeUndefined();
});

test('the jobs of backups have readable names', () => {
  const ids = ['backup.host.db@20261230-0200-1a2b', 'backup.csi.files@restore-1a2b', 'backup.mine'];
  expect(ids.map(backupName)).toEqual(['Backup of db', 'Restore of files', 'backup.mine']);
});
