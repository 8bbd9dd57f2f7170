import { expect, test } from 'vitest';
import type { LogLine } from './log_lines';
import { LogStore } from './log_store';

const line = (source: number, text: string): LogLine => ({ source, at: 0, text });

test('dropping one source keeps the lines of others', () => {
  const store = new LogStore();
  store.append([line(0, 'a'), line(1, 'b'), line(0, 'c')]);
  store.drop(0);
  store.append([line(0, 'd')]);
  expect(store.lines.map((one) => one.text)).toEqual(['b', 'd']);
});

test('an unfinished line is replaced until it ends', () => {
  const store = new LogStore();
  store.setLast(0, line(0, 'loading 1 %'));
  store.setLast(0, line(0, 'loading 2 %'));
  store.append([line(1, 'other')]);
  expect(store.lines.map((one) => one.text)).toEqual(['loading 2 %', 'other']);
  store.setLast(0);
  store.append([line(0, 'loaded')]);
  expect(store.lines.map((one) => one.text)).toEqual(['other', 'loaded']);
});

test('prepended lines go directly before the lines of their source', () => {
  const store = new LogStore();
  store.append([line(0, 'a2'), line(1, 'b2'), line(0, 'a3')]);
  store.prepend([line(1, 'b0'), line(1, 'b1')]);
  expect(store.lines.map((one) => one.text)).toEqual(['a2', 'b0', 'b1', 'b2', 'a3']);
});

test('a full log evicts its first lines, except while the user is reading them', async () => {
  const store = new LogStore(10);
  store.append(Array.from({ length: 10 }, (_, at) => line(0, `${at}`)));
  store.held = true;
  store.append([line(0, 'new'), line(0, 'newer')]);
  expect(store.lines[0]?.text).toBe('0');
  let waitForCapacity = false;
  const waited = store.waitForCapacity(new AbortController().signal).then(() => {
    waitForCapacity = true;
  });
  await new Promise((done) => setTimeout(done, 200));
  expect(waitForCapacity).toBe(false);
  store.held = false;
  await waited;
  store.append([line(0, 'newest')]);
  expect(store.lines.map((one) => one.text)).toEqual(['3', '4', '5', '6', '7', '8', '9', 'new', 'newer', 'newest']);
  expect(store.short.value).toBe('all');
});
