import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { defineConfig, type Plugin, type Rollup } from 'vite';

// Where `npm run dev` finds an agent.
const agent = process.env.NOMAD_ADDR ?? 'http://127.0.0.1:4646';
// An agent refuses writes whose Origin is not its Host, so the Host has to stay: an object, because the short form changes it.
const proxied = { target: agent, changeOrigin: false, ws: true };

/** Which page's code is loaded for the beginning of an address, before any script could ask for it: those that people open first. */
const OPENED: Record<string, string> = {
  '': 'overview',
  jobs: 'jobs',
  'jobs/': 'job',
  'jobs/run': 'run',
  'allocations/': 'allocation',
  task: 'task',
  files: 'files',
  clients: 'nodes',
  'clients/': 'node',
  topology: 'topology',
};

/** Names of the files that a page is made of, but for those that every page has. */
function filesOf(page: string, bundle: Rollup.OutputBundle): string[] {
  const chunks = Object.values(bundle).filter((one) => one.type === 'chunk');
  const found = new Set<string>();
  const take = (chunk: Rollup.OutputChunk | undefined) => {
    if (!chunk || chunk.isEntry || found.has(chunk.fileName)) return;
    found.add(chunk.fileName);
    for (const style of chunk.viteMetadata?.importedCss ?? []) found.add(style);
    for (const name of chunk.imports) take(chunks.find((one) => one.fileName === name));
  };
  take(chunks.find((one) => one.facadeModuleId?.endsWith(`/src/pages/${page}.tsx`)));
  return [...found].map((name) => name.replace('assets/', ''));
}

/** The document as the agent fills it in: below which path it lies is known then. */
function filledIn(): Plugin {
  let built = false;
  return {
    name: 'filled-in',
    enforce: 'post',
    configResolved(config) {
      built = config.command === 'build';
    },
    transformIndexHtml: {
      order: 'post',
      handler: (html) => (built ? html : html.replace('<!--first-->', '<script src="/src/first.js"></script>')),
    },
    generateBundle(_, bundle) {
      // No module, because it runs before the first paint: so it is named and filled in here.
      const files = Object.entries(OPENED).map(([address, page]) => [address, filesOf(page, bundle)]);
      const source = readFileSync(new URL('src/first.js', import.meta.url), 'utf8').replace(
        '/* FILES */ {}',
        JSON.stringify(Object.fromEntries(files)),
      );
      const fileName = `assets/first-${createHash('sha256').update(source).digest('hex').slice(0, 8)}.js`;
      this.emitFile({ type: 'asset', fileName, source });
      const page = bundle['index.html'];
      if (page?.type !== 'asset') throw new Error('the build has made no index.html');
      page.source = String(page.source)
        .replace('<!--first-->', `<script src="./${fileName}"></script>`)
        .replaceAll('"./assets/', '"__PATH__/ui/assets/');
    },
  };
}

export default defineConfig({
  // Parts find each other relative to themselves.
  base: './',
  plugins: [filledIn()],
  build: {
    target: 'es2022',
    modulePreload: { polyfill: false },
    assetsInlineLimit: 0,
    license: { fileName: 'assets/licenses.txt' },
  },
  worker: { format: 'es' },
  server: {
    port: 5173,
    fs: { allow: ['..'] },
    proxy: { '/v1': proxied, '/api': proxied, '/.well-known': proxied, '/ui/assets/job-names.json': proxied },
  },
});
