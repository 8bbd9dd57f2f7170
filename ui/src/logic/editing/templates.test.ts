import { expect, test } from 'vitest';
import { TEMPLATES } from './templates';

test('a schedule to begin with launches a job once a night, not every few seconds', () => {
  const scheduled = TEMPLATES.flatMap(({ text }) =>
    [...text.matchAll(/crons\s*=\s*\[(.*)\]/g)].map(([, list]) => list),
  );
  expect(scheduled.length).toBeGreaterThan(0);
  // Five fields, with one minute and one hour.
  for (const list of scheduled) expect(list).toMatch(/^"\d+ \d+ [^ "]+ [^ "]+ [^ "]+"$/);
});

test('what listens does so where its port is listed: at the address of its node', () => {
  const listening = TEMPLATES.filter(({ text }) => text.includes('NOMAD_PORT_'));
  expect(listening.length).toBeGreaterThan(0);
  for (const { text } of listening) {
    for (const [, port] of text.matchAll(/NOMAD_PORT_(\w+)/g)) expect(text).toContain(`\${NOMAD_IP_${port}}`);
  }
});
