// Runs before the first paint, and before any other script is here: sets the chosen look, so that it does not flash, and begins to load what
// the page needs first. Its code would ask for the same only after it has come itself.
(() => {
  // Files of pages by the beginning of their addresses; vite.config.ts fills them in.
  const files = /* FILES */ {};
  let token = '';
  try {
    const theme = localStorage.getItem('theme');
    if (theme === 'light' || theme === 'dark') document.documentElement.dataset.theme = theme;
    if (localStorage.getItem('density') === 'compact') document.documentElement.dataset.density = 'compact';
    token = sessionStorage.getItem('nomadTokenSecret') || localStorage.getItem('nomadTokenSecret') || '';
  } catch {}
  const base = document.currentScript.src.replace(/\/(ui\/assets|src)\/[^/]*$/, '');
  // The editor lies where jobs do.
  const [, area = '', more = ''] = /\/ui\/(jobs\/run(?=\/|$)|[^/]*)(\/.)?/.exec(location.pathname) ?? [];
  // Tasks and folders lie below their allocation.
  const [, folder, task] = /\/ui\/allocations\/[^/]+\/(?:(?:[^/]+\/)?(fs)(?:\/|$)|(.))/.exec(location.pathname) ?? [];
  const page = folder ? 'files' : task ? 'task' : more ? `${area}/` : area;
  for (const name of files[page] ?? []) {
    const link = document.createElement('link');
    link.rel = name.endsWith('.css') ? 'preload' : 'modulepreload';
    if (name.endsWith('.css')) link.as = 'style';
    link.crossOrigin = '';
    link.href = `${base}/ui/assets/${name}`;
    document.head.append(link);
  }
  // Any parameter may change what is asked for; a token in the address is exchanged before anything else.
  if (location.search) return;
  const jobs = '/v1/jobs/statuses?namespace=*&include_children=false&counts=true';
  const asked = {
    '': ['/v1/acl/rights', '/v1/overview?namespace=*'],
    jobs: ['/v1/acl/rights', `${jobs}&per_page=40&sort=submitted`],
    'jobs/': ['/v1/acl/rights'],
  };
  // src/data/client.ts takes the answers over: these addresses have to be the same as there, to the letter.
  globalThis.asked = new Map(
    (asked[page] ?? []).map((path) => {
      const url = new URL(base).pathname.replace(/\/$/, '') + path;
      const answer = fetch(url, { headers: token ? { 'X-Nomad-Token': token } : {}, cache: 'no-store' });
      answer.catch(() => undefined);
      return [url, { token, answer }];
    }),
  );
})();
