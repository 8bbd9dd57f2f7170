import { expect, test } from 'vitest';
import { hintFor } from './members';

test("only a job's owner is told to resume it", () => {
  const logs = 'Read why with `nomad-lite job logs -namespace=user.a.b -failed fit`.';
  const hint = `${logs} Then run only those items again: nomad-lite job submit -namespace=user.a.b -resume fit`;
  expect(hintFor(hint, 'user.a.b')).toBe(hint);
  expect(hintFor(hint, '')).toBe(`${logs} To run those items again, choose "Rerun failed items" on the Items tab.`);
  const plain = 'To run only those items: nomad-lite job submit -resume fit';
  expect(hintFor(plain, '')).toBe(plain);
});

test('a member is told which advice needs an administrator', () => {
  const hint = 'Repair the link: nomad-lite network status';
  expect(hintFor(hint, 'user.one')).toBe(`This needs an administrator. ${hint}`);
  expect(hintFor(hint, '')).toBe(hint);
});
