import { expect, test } from 'vitest';
import { commandOf } from './commands';

test.each([
  ['shop', { verb: '', term: 'shop' }],
  ['stop', { verb: '', term: 'stop' }],
  ['stopwatch app', { verb: '', term: 'stopwatch app' }],
  [' Stop  my shop ', { verb: 'stop', term: 'my shop' }],
  ['roll back shop', { verb: 'roll back', term: 'shop' }],
  ['rollback shop', { verb: 'roll back', term: 'shop' }],
  ['scale shop', { verb: 'scale', term: 'shop' }],
  ['scale shop to', { verb: 'scale', term: 'shop' }],
  ['scale shop2 0', { verb: 'scale', term: 'shop2', count: 0 }],
  ['scale shop to 12', { verb: 'scale', term: 'shop', count: 12 }],
])('%j is understood', (text, command) => {
  expect(commandOf(text, ['stop', 'scale', 'roll back'])).toEqual(command);
});
