// Runs before the first paint. It applies the theme to avoid a flash, and prefetches the page's code and data.
(() => {
  // Maps URL prefixes to the pages' files. vite.config.ts fills this in.
  const files = /* FILES */ {};
  let token = '';
  try {
    const theme = localStorage.getItem('theme');
    if (theme === 'light' || theme === 'dark') document.documentElement.dataset.theme = theme;
    if (localStorage.getItem('density') === 'compact') document.documentElement.dataset.density = 'compact';
    token = sessionStorage.getItem('nomadTokenSecret') || localStorage.getItem('nomadTokenSecret') || '';
  } catch {}
  const base = document.currentScript.src.replace(/\/(ui\/assets|src)\/[^/]*$/, '');
  // The editor's URL is under /ui/jobs.
  const [, area = '', more = ''] = /\/ui\/(jobs\/run(?=\/|$)|[^/]*)(\/.)?/.exec(location.pathname) ?? [];
  // The URLs of tasks and files are under their allocation.
  const [, directory, task] = /\/ui\/allocations\/[^/]+\/(?:(?:[^/]+\/)?(fs)(?:\/|$)|(.))/.exec(location.pathname) ?? [];
  const page = directory ? 'files' : task ? 'task' : more ? `${area}/` : area;
  for (const name of files[page] ?? []) {
    const link = document.createElement('link');
    link.rel = name.endsWith('.css') ? 'preload' : 'modulepreload';
    if (name.endsWith('.css')) link.as = 'style';
    link.crossOrigin = '';
    link.href = `${base}/ui/assets/${name}`;
    document.head.append(link);
  }
  // Parameters can change the requests, and a one-time token must be exchanged first.
  if (location.search || location.hash.startsWith('#sign-in=')) return;
  const jobs = '/v1/jobs/statuses?namespace=*&include_children=false&counts=true';
  const asked = {
    '': ['/v1/acl/rights', '/v1/overview?namespace=*'],
    jobs: ['/v1/acl/rights', `${jobs}&per_page=40&sort=submitted`],
    'jobs/': ['/v1/acl/rights'],
  };
  // src/data/client.ts uses these responses, so the URLs must match its URLs exactly.
  globalThis.asked = new Map(
    (asked[page] ?? []).map((path) => {
      const url = new URL(base).pathname.replace(/\/$/, '') + path;
      const response = fetch(url, { headers: token ? { 'X-Nomad-Token': token } : {}, cache: 'no-store' });
      response.catch(() => undefined);
      return [url, { token, response }];
    }),
  );
})();
