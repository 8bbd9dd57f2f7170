// Fails if the built web interface exceeds its size budget.
// usage: node budget.mjs DIRECTORY
import { readdirSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';

const KB = 1000;
const FIRST_SCRIPT_MAX = 70 * KB;
const FIRST_STYLE_MAX = 15 * KB;
const ALL_MAX = 440 * KB;

const directory = process.argv[2];
const html = readFileSync(`${directory}/index.html`, 'utf8');
const names = readdirSync(`${directory}/assets`);
const stem = (name) => name.replace(/-.{8}\.\w+$/, '');
// Most visits start at the overview, so count its code, its imports and their styles.
const scripts = names.filter((name) => name.endsWith('.js') && (html.includes(name) || name.startsWith('overview-')));
for (const name of scripts) {
  const text = readFileSync(`${directory}/assets/${name}`, 'utf8');
  for (const [, other] of text.matchAll(/(?:from|import)\s*["'`]\.\/([^"'`]+\.js)["'`]/g)) {
    if (!scripts.includes(other)) scripts.push(other);
  }
}
const stems = new Set(scripts.map(stem));
const sum = { first: { js: 0, css: 0 }, all: 0 };
for (const name of names) {
  const kind = name.split('.').pop();
  if (kind !== 'js' && kind !== 'css') continue;
  const size = gzipSync(readFileSync(`${directory}/assets/${name}`), { level: 9 }).length;
  sum.all += size;
  if (scripts.includes(name) || (kind === 'css' && (html.includes(name) || stems.has(stem(name))))) {
    sum.first[kind] += size;
  }
}
const kb = (bytes) => `${(bytes / KB).toFixed(1)} kB`;
console.log(`ui: first page ${kb(sum.first.js)} of script and ${kb(sum.first.css)} of style, all pages ${kb(sum.all)}`);
for (const [what, size, max] of [
  ["the first page's JavaScript", sum.first.js, FIRST_SCRIPT_MAX],
  ["the first page's CSS", sum.first.css, FIRST_STYLE_MAX],
  ['all JavaScript and CSS', sum.all, ALL_MAX],
]) {
  if (size > max) {
    console.error(`ui: ${what} is ${size} bytes compressed, which exceeds the limit of ${max}`);
    process.exitCode = 1;
  }
}
