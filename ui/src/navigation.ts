// The pages listed in the navigation bar and the search.
import type { IconName } from './parts/icon';
import type { PageName, Place } from './router';

export interface Entry {
  text: string;
  icon: IconName;
  target: string;
  pages: PageName[];
  /** The capability required to see this entry. */
  needs?: string;
}

export const NAVIGATION: { title: string; entries: Entry[] }[] = [
  { title: '', entries: [{ text: 'Overview', icon: 'overview', target: '/ui/', pages: ['overview'] }] },
  {
    title: 'Workloads',
    entries: [
      {
        text: 'Jobs',
        icon: 'jobs',
        target: '/ui/jobs',
        pages: ['jobs', 'job', 'run', 'templates', 'allocation', 'task', 'files', 'exec', 'deployment'],
        needs: 'read-job',
      },
      { text: 'Runs', icon: 'runs', target: '/ui/runs', pages: ['runs'], needs: 'read-job' },
      { text: 'Queue', icon: 'wait', target: '/ui/queue', pages: ['queue'], needs: 'read-job' },
      { text: 'Services', icon: 'services', target: '/ui/services', pages: ['services'], needs: 'read-job' },
      { text: 'Activity', icon: 'activity', target: '/ui/activity', pages: ['activity'], needs: 'read-job' },
    ],
  },
  {
    title: 'Data',
    entries: [
      {
        text: 'Variables',
        icon: 'variables',
        target: '/ui/variables',
        pages: ['variables', 'variable'],
        needs: 'variables',
      },
      { text: 'Storage', icon: 'storage', target: '/ui/storage/volumes', pages: ['storage'], needs: 'volumes' },
    ],
  },
  {
    title: 'Cluster',
    entries: [
      {
        text: 'Nodes',
        icon: 'nodes',
        target: '/ui/clients',
        pages: ['nodes', 'node', 'rebalancing'],
        needs: 'node:read',
      },
      { text: 'Pools', icon: 'pools', target: '/ui/pools', pages: ['pools'], needs: 'read on node pools' },
      { text: 'Topology', icon: 'topology', target: '/ui/topology', pages: ['topology'], needs: 'node:read' },
      { text: 'Servers', icon: 'servers', target: '/ui/servers', pages: ['servers', 'server'], needs: 'operator:read' },
      {
        text: 'Evaluations',
        icon: 'evaluations',
        target: '/ui/evaluations',
        pages: ['evaluations', 'evaluation'],
        needs: 'read-job',
      },
      {
        text: 'Notifications',
        icon: 'notifications',
        target: '/ui/notifications',
        pages: ['notifications'],
        needs: 'operator:read',
      },
    ],
  },
  {
    title: 'Access',
    entries: [
      {
        text: 'Namespaces',
        icon: 'folder',
        target: '/ui/administration/namespaces',
        pages: ['administration'],
        needs: 'namespaces',
      },
      {
        text: 'Quotas',
        icon: 'quotas',
        target: '/ui/administration/quotas',
        pages: ['administration'],
        needs: 'quota:read',
      },
      {
        text: 'Admission policies',
        icon: 'evaluations',
        target: '/ui/administration/sentinel-policies',
        pages: ['administration'],
        needs: 'operator:read',
      },
      {
        text: 'Tokens',
        icon: 'key',
        target: '/ui/administration/tokens',
        pages: ['administration'],
        needs: 'access',
      },
      {
        text: 'Roles',
        icon: 'user',
        target: '/ui/administration/roles',
        pages: ['administration'],
        needs: 'access',
      },
      {
        text: 'Policies',
        icon: 'access',
        target: '/ui/administration/policies',
        pages: ['administration'],
        needs: 'access',
      },
      {
        text: 'Sign-in methods',
        icon: 'external',
        target: '/ui/administration/auth-methods',
        pages: ['administration'],
        needs: 'access',
      },
    ],
  },
];

/** Returns true if the entry links to the page. Administration entries differ by tab. */
export const leadsTo = (entry: Entry, place: Place): boolean =>
  entry.pages.includes(place.page) && (place.page !== 'administration' || entry.target.endsWith(`/${place.tab}`));

/** Returns the navigation entry that a page belongs to. */
export const entryOf = (place: Place): Entry | undefined =>
  NAVIGATION.flatMap(({ entries }) => entries).find((one) => leadsTo(one, place));
