// Parses and builds page URLs, without the DOM. They are compatible with Nomad's, so existing links keep working.

export type PageName =
  | 'overview'
  | 'jobs'
  | 'run'
  | 'templates'
  | 'job'
  | 'allocation'
  | 'task'
  | 'files'
  | 'exec'
  | 'runs'
  | 'workflows'
  | 'queue'
  | 'services'
  | 'activity'
  | 'variables'
  | 'variable'
  | 'storage'
  | 'nodes'
  | 'node'
  | 'pools'
  | 'topology'
  | 'rebalancing'
  | 'servers'
  | 'server'
  | 'evaluations'
  | 'evaluation'
  | 'deployment'
  | 'notifications'
  | 'administration'
  | 'settings'
  | 'paid'
  | 'unknown';

export interface Place {
  page: PageName;
  /** The object's ID, or "" for lists. */
  id: string;
  /** Set only if the URL has the form `ID@NS`. */
  namespace?: string;
  /** The tab, such as `versions` for a job or `logs` for a task. */
  tab: string;
  /** The item within the tab: a task, group, service or file path. */
  item: string;
}

export const JOB_TABS = [
  'overview',
  'logs',
  'allocations',
  'versions',
  'definition',
  'deployments',
  'evaluations',
  'services',
  'variables',
  'clients',
  'dispatch',
  'runs',
  'items',
  'outputs',
  'usage',
] as const;

const LISTS: Record<string, PageName> = {
  runs: 'runs',
  workflows: 'workflows',
  queue: 'queue',
  services: 'services',
  activity: 'activity',
  topology: 'topology',
  rebalancing: 'rebalancing',
  notifications: 'notifications',
  optimize: 'paid',
};

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

const place = (page: PageName, more: Partial<Place> = {}): Place => ({ page, id: '', tab: '', item: '', ...more });

/** Splits `ID@NS` at the last `@`. The namespace is optional. */
export function splitId(text: string): { id: string; namespace?: string } {
  const at = text.lastIndexOf('@');
  return at > 0 && at < text.length - 1 ? { id: text.slice(0, at), namespace: text.slice(at + 1) } : { id: text };
}

/**
 * Parses a job URL. Proxies may decode `%2F` in the ID, so the longest known suffix is the tab and the rest is the ID.
 */
function jobPlace(parts: string[]): Place {
  const last = parts.at(-1) ?? '';
  if (parts.length > 2 && parts.at(-2) === 'services') {
    return place('job', { ...splitId(parts.slice(0, -2).join('/')), tab: 'services', item: last });
  }
  if (parts.length > 1 && (JOB_TABS as readonly string[]).includes(last)) {
    return place('job', { ...splitId(parts.slice(0, -1).join('/')), tab: last });
  }
  // A group can only follow an ID with a namespace. Otherwise it would be part of the ID.
  if (parts.length > 1 && parts.slice(0, -1).join('/').includes('@') && !last.includes('@')) {
    return place('job', { ...splitId(parts.slice(0, -1).join('/')), tab: 'group', item: last });
  }
  return place('job', splitId(parts.join('/')));
}

function allocationPlace([id = '', ...rest]: string[]): Place {
  const [task = '', what = '', ...path] = rest;
  if (task === 'fs') {
    return place('files', { id, item: rest.slice(1).join('/') });
  }
  if (what === 'fs') {
    return place('files', { id, tab: task, item: path.join('/') });
  }
  return task ? place('task', { id, item: task, tab: what === 'logs' ? 'logs' : '' }) : place('allocation', { id });
}

/** `new` is the form that creates an object, so an object with that name is at `new/edit`. */
function objectOrNew(parts: string[]): Partial<Place> {
  const id = parts.join('/');
  return id === 'new' ? { item: 'new' } : { id: id === 'new/edit' ? 'new' : id };
}

/** Parses a percent-encoded path that is relative to the base path. */
export function parsePath(path: string): Place {
  const parts = path.split('/').filter(Boolean).map(decoded);
  if (parts.length === 0 || (parts[0] === 'ui' && parts.length === 1)) {
    return place('overview');
  }
  if (parts[0] !== 'ui') {
    return place('unknown');
  }
  const [, area = '', first = '', ...more] = parts;
  const rest = parts.slice(2);
  const monitor = rest.length > 1 && rest.at(-1) === 'monitor';
  const named = { id: (monitor ? rest.slice(0, -1) : rest).join('/'), tab: monitor ? 'monitor' : '' };
  const list = LISTS[area];
  if (area === 'pools') return place('pools', objectOrNew(rest));
  if (list) {
    return place(list, list === 'services' ? splitId(rest.join('/')) : { id: rest.join('/') });
  }
  switch (area) {
    case 'evaluations':
      return first ? place('evaluation', { id: first }) : place('evaluations');
    case 'deployments':
      return first ? place('deployment', { id: first }) : place('activity');
    case 'jobs':
      if (first === '') return place('jobs');
      if (first !== 'run') return jobPlace(rest);
      return more[0] === 'templates' ? place('templates', { item: more.slice(1).join('/') }) : place('run');
    case 'allocations':
      return first ? allocationPlace(rest) : place('activity');
    case 'clients':
      return first ? place('node', named) : place('nodes');
    case 'servers':
      return first ? place('server', named) : place('servers');
    case 'exec':
      return place('exec', { id: first, tab: more[0] ?? '', item: more[1] ?? '' });
    case 'variables':
      if (first === 'var') {
        // This is the URL of Nomad's edit page.
        const edits = more.length > 1 && more.at(-1) === 'edit' && more.slice(0, -1).join('/').includes('@');
        return place('variable', {
          ...splitId((edits ? more.slice(0, -1) : more).join('/')),
          tab: edits ? 'edit' : '',
        });
      }
      if (first === 'new') return place('variable', { tab: 'new' });
      return place('variables', { item: first === 'path' ? more.join('/') : '' });
    case 'csi':
    case 'storage':
      // A volume's ID is preceded by its kind, csi or dynamic.
      return first === 'volumes' && more.length > 1
        ? place('storage', { tab: first, item: more[0] ?? '', ...splitId(more.slice(1).join('/')) })
        : place('storage', { tab: first || 'volumes', id: first === 'plugins' ? (more[0] ?? '') : more.join('/') });
    case 'administration':
      return place('administration', { tab: first, ...objectOrNew(more) });
    case 'settings':
      return place('settings', { tab: first });
    default:
      return place('unknown');
  }
}

const part = encodeURIComponent;
const object = (id: string): string => (id === 'new' ? 'new/edit' : part(id));
/** Matches names that a path would misread as a namespace, several segments, or a dot segment. */
const NO_PART = /[@/]|^\.\.?$/;
const query = (values: Record<string, string | undefined>): string => {
  const given = Object.entries(values).filter((one): one is [string, string] => !!one[1]);
  return given.length ? `?${new URLSearchParams(given)}` : '';
};

/** Builds URLs relative to the base path, which `href()` in location.ts prepends. */
export const to = {
  job: (id: string, namespace: string, tab = '', item = ''): string =>
    `/ui/jobs/${part(id)}@${part(namespace)}${tab ? `/${part(tab)}` : ''}${item ? `/${part(item)}` : ''}`,
  group: (id: string, namespace: string, group: string): string =>
    (JOB_TABS as readonly string[]).includes(group) || NO_PART.test(group)
      ? `${to.job(id, namespace)}?group=${part(group)}`
      : to.job(id, namespace, group),
  allocation: (id: string): string => `/ui/allocations/${id}`,
  task: (id: string, task: string): string => `/ui/allocations/${id}/${part(task)}`,
  logs: (id: string, task: string, type = ''): string =>
    `/ui/allocations/${id}/${part(task)}/logs${query({ type: type === 'stderr' ? type : '' })}`,
  files: (id: string, task = '', path = ''): string =>
    `/ui/allocations/${id}/${task ? `${part(task)}/` : ''}fs/${path.split('/').filter(Boolean).map(part).join('/')}`,
  /** `action` names a job action to run instead of a shell. */
  exec: (job: string, namespace: string, group = '', task = '', allocation = '', action = ''): string =>
    `/ui/exec/${[job, group, task].filter(Boolean).map(part).join('/')}${query({ namespace, allocation, action })}`,
  /** `version` selects an older version as the starting point. */
  edit: (id: string, namespace: string, version?: number): string =>
    `/ui/jobs/run${query({ edit: id, namespace, version: version?.toString() })}`,
  copy: (id: string, namespace: string): string => `/ui/jobs/run${query({ copy: id, namespace })}`,
  node: (id: string, tab = ''): string => `/ui/clients/${id}${tab ? `/${tab}` : ''}`,
  server: (name: string, tab = ''): string => `/ui/servers/${part(name)}${tab ? `/${tab}` : ''}`,
  pool: (name: string): string => `/ui/pools/${object(name)}`,
  volume: (kind: 'csi' | 'dynamic', id: string, namespace: string): string =>
    `/ui/storage/volumes/${kind}/${part(id)}@${part(namespace)}`,
  plugin: (id: string): string => `/ui/storage/plugins/${part(id)}`,
  administration: (what: string, id = ''): string => `/ui/administration/${what}${id ? `/${object(id)}` : ''}`,
  create: (what: string): string => `/ui/administration/${what}/new`,
  service: (name: string, namespace: string): string => `/ui/services/${part(name)}@${part(namespace)}`,
  /** Opens the job's deployments tab with this deployment selected. */
  deployment: (id: string, job: string, namespace: string): string =>
    `${to.job(job, namespace, 'deployments')}${query({ deployment: id })}`,
  evaluation: (id: string): string => `/ui/evaluations?currentEval=${id}`,
  variables: (directory: string): string =>
    directory ? `/ui/variables/path/${directory.split('/').map(part).join('/')}` : '/ui/variables',
  newVariable: (path: string, namespace: string): string => `/ui/variables/new${query({ path, namespace })}`,
  variable: (path: string, namespace: string): string =>
    `/ui/variables/var/${path.split('/').map(part).join('/')}@${part(namespace)}`,
};
