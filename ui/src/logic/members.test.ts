import { expect, test } from 'vitest';
import { hintFor } from './members';

test("only a job's owner is told to resume it", () => {
  const logs = 'Read why with `nomad-lite job logs -namespace=user.a.b -failed fit`.';
  const hint = `${logs} Then run only those items again: nomad-lite job submit -namespace=user.a.b -resume fit`;
  expect(hintFor(hint, 'user.a.b')).toBe(hint);
  expect(hintFor(hint, '')).toBe(`${logs} You can rerun those items on the job's page.`);
  const plain = 'To run only those items: nomad-lite job submit -resume fit';
  expect(hintFor(plain, '')).toBe(plain);
});
