import { describe, expect, test } from 'vitest';
import { type Place, parsePath, to } from './router';

const place = (page: string, more: Partial<Place> = {}) => ({ page, id: '', tab: '', item: '', ...more });
const ALLOC = '5a1c02f7-0000-4000-8000-000000000000';

describe('URLs that the CLI and bookmarks use', () => {
  test.each<[string, ReturnType<typeof place>]>([
    ['/', place('overview')],
    ['/ui/', place('overview')],
    ['/ui/jobs', place('jobs')],
    ['/ui/jobs/run', place('run')],
    ['/ui/jobs/run@default', place('job', { id: 'run', namespace: 'default' })],
    [to.create('namespaces'), place('administration', { tab: 'namespaces', item: 'new' })],
    [to.administration('namespaces', 'new'), place('administration', { tab: 'namespaces', id: 'new' })],
    [to.pool('new'), place('pools', { id: 'new' })],
    ['/ui/jobs/run/templates/new', place('templates', { item: 'new' })],
    ['/ui/jobs/web', place('job', { id: 'web' })],
    ['/ui/jobs/web@shop', place('job', { id: 'web', namespace: 'shop' })],
    ['/ui/jobs/web@shop/versions', place('job', { id: 'web', namespace: 'shop', tab: 'versions' })],
    ['/ui/jobs/web@shop/server', place('job', { id: 'web', namespace: 'shop', tab: 'group', item: 'server' })],
    ['/ui/jobs/web@shop/services/api', place('job', { id: 'web', namespace: 'shop', tab: 'services', item: 'api' })],
    ['/ui/jobs/backup%2Fperiodic-1@default', place('job', { id: 'backup/periodic-1', namespace: 'default' })],
    ['/ui/jobs/backup/periodic-1@default', place('job', { id: 'backup/periodic-1', namespace: 'default' })],
    ['/ui/jobs/backup/periodic-1', place('job', { id: 'backup/periodic-1' })],
    ['/ui/jobs/a/b@default/evaluations', place('job', { id: 'a/b', namespace: 'default', tab: 'evaluations' })],
    ['/ui/jobs/me%40home@default', place('job', { id: 'me@home', namespace: 'default' })],
    [`/ui/allocations/${ALLOC}`, place('allocation', { id: ALLOC })],
    [`/ui/allocations/${ALLOC}/server`, place('task', { id: ALLOC, item: 'server' })],
    [`/ui/allocations/${ALLOC}/server/logs`, place('task', { id: ALLOC, item: 'server', tab: 'logs' })],
    [`/ui/allocations/${ALLOC}/fs/alloc/data`, place('files', { id: ALLOC, item: 'alloc/data' })],
    [`/ui/allocations/${ALLOC}/server/fs/local`, place('files', { id: ALLOC, tab: 'server', item: 'local' })],
    ['/ui/clients', place('nodes')],
    ['/ui/clients/9e37', place('node', { id: '9e37' })],
    ['/ui/clients/9e37/monitor', place('node', { id: '9e37', tab: 'monitor' })],
    ['/ui/servers/node-1.global/monitor', place('server', { id: 'node-1.global', tab: 'monitor' })],
    ['/ui/queue', place('queue')],
    ['/ui/evaluations', place('evaluations')],
    ['/ui/evaluations/9e37', place('evaluation', { id: '9e37' })],
    ['/ui/deployments/9e37', place('deployment', { id: '9e37' })],
    ['/ui/notifications', place('notifications')],
    ['/ui/rebalancing', place('rebalancing')],
    ['/ui/variables', place('variables')],
    ['/ui/variables/path/nomad/jobs', place('variables', { item: 'nomad/jobs' })],
    ['/ui/variables/var/nomad/jobs/web@shop', place('variable', { id: 'nomad/jobs/web', namespace: 'shop' })],
    ['/ui/exec/web/server/task', place('exec', { id: 'web', tab: 'server', item: 'task' })],
    ['/ui/settings/tokens', place('settings', { tab: 'tokens' })],
    [
      '/ui/variables/var/nomad/jobs/web@shop/edit',
      place('variable', { id: 'nomad/jobs/web', namespace: 'shop', tab: 'edit' }),
    ],
    ['/ui/variables/var/a/edit@shop', place('variable', { id: 'a/edit', namespace: 'shop' })],
    [
      '/ui/storage/volumes/csi/db%2F1@shop',
      place('storage', { tab: 'volumes', item: 'csi', id: 'db/1', namespace: 'shop' }),
    ],
    ['/ui/storage/plugins/ebs/allocations', place('storage', { tab: 'plugins', id: 'ebs' })],
    ['/ui/csi/volumes', place('storage', { tab: 'volumes' })],
    ['/ui/administration/policies/dev', place('administration', { tab: 'policies', id: 'dev' })],
    ['/ui/administration/sentinel-policies/a', place('administration', { tab: 'sentinel-policies', id: 'a' })],
    ['/ui/optimize', place('paid')],
    ['/ui/nothing', place('unknown')],
    ['/ui/jobs/%E0%A4%A', place('job', { id: '%E0%A4%A' })],
  ])('%s', (path, wanted) => {
    expect(parsePath(path)).toEqual(wanted);
  });
});

test('names with special characters round-trip through a URL', () => {
  for (const name of ['web', 'a/b', 'me@home', 'x y', '../%2F@', '<img src=x onerror=alert(1)>', 'a?b#c', 'ü%']) {
    expect(parsePath(to.job(name, 'shop'))).toMatchObject({ page: 'job', id: name, namespace: 'shop' });
    expect(parsePath(to.job(name, 'shop', 'versions'))).toMatchObject({ id: name, tab: 'versions' });
    expect(parsePath(to.logs(ALLOC, name).split('?')[0] ?? '')).toMatchObject({
      page: 'task',
      item: name,
      tab: 'logs',
    });
  }
});

test('a group name that is ambiguous in a path becomes a parameter', () => {
  for (const group of ['logs', 'eu@west', '../%2F@', 'a/b', '..']) {
    const address = new URL(to.group('web', 'default', group), 'http://agent');
    expect(parsePath(address.pathname)).toEqual(place('job', { id: 'web', namespace: 'default' }));
    expect(address.searchParams.get('group')).toBe(group);
  }
  expect(to.group('web', 'default', 'server')).toBe('/ui/jobs/web@default/server');
});
