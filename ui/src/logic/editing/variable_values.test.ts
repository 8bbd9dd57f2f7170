import { expect, test } from 'vitest';
import { variableValues } from './variable_values';

const SOURCE = `variable "word" {}
variable "count" {
  type = number
}
variable "datacenters" {
  default = ["dc1"]
  type    = list(string)
}
variable "version" {
  type = string
}`;

test('values of the command line stand before those of files, and in their place', () => {
  expect(variableValues(SOURCE, { word: 'say "hi"' }, 'count = 3\nword = "salut"\nversion = "2"\n')).toBe(
    'word = "say \\"hi\\""\ncount = 3\nversion = "2"\n',
  );
  expect(variableValues(SOURCE, null, 'count = 3\n')).toBe('count = 3\n');
  expect(variableValues(SOURCE, {}, undefined)).toBe('');
});

test('lists are expressions, all else is text', () => {
  const flags = { datacenters: '["a", "b"]', version: '1.10', count: '3', word: '[${x}]' };
  expect(variableValues(SOURCE, flags, '')).toBe(
    'datacenters = ["a", "b"]\nversion = "1.10"\ncount = "3"\nword = "[$${x}]"',
  );
});
