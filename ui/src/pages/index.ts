// Maps each page to its module, which is loaded on demand.
import type { ComponentType } from 'preact';
import { isFullId } from '../logic/ids';
import type { PageName, Place } from '../router';

type Load = () => Promise<{ default: ComponentType<{ place: Place }> }>;

const unknown: Load = () => import('./unknown');
const find: Load = () => import('./find');

const PAGES: Record<PageName, Load> = {
  overview: () => import('./overview'),
  jobs: () => import('./jobs'),
  run: () => import('./run'),
  // The editor offers the templates, and saves them.
  templates: () => import('./run'),
  job: () => import('./job'),
  allocation: () => import('./allocation'),
  task: () => import('./task'),
  files: () => import('./files'),
  exec: () => import('./exec'),
  runs: () => import('./runs'),
  // Workflow runs are listed with the runs of other jobs.
  workflows: () => import('./runs'),
  queue: () => import('./queue'),
  services: () => import('./services'),
  activity: () => import('./activity'),
  variables: () => import('./variables'),
  variable: () => import('./variable'),
  storage: () => import('./storage'),
  nodes: () => import('./nodes'),
  node: () => import('./node'),
  pools: () => import('./pools'),
  topology: () => import('./topology'),
  rebalancing: () => import('./rebalancing'),
  servers: () => import('./servers'),
  server: () => import('./servers'),
  evaluations: () => import('./evaluations'),
  // These redirect to the evaluation list and to the job's deployments tab.
  evaluation: find,
  deployment: find,
  notifications: () => import('./notifications'),
  administration: () => import('./administration'),
  settings: () => import('./settings'),
  paid: () => import('./enterprise_only'),
  unknown,
};

const WITH_ID = new Set<PageName>(['allocation', 'task', 'files', 'node']);

export const loadPage = (place: Place) => (WITH_ID.has(place.page) && !isFullId(place.id) ? find : PAGES[place.page])();
