// The token's permissions. If the servers do not report them, all actions are offered and the servers decide.
import { useRead } from './read';
import type { ACLRights } from './types';

export type TokenPermissions = ACLRights;

/** Returns the name of the missing capability, or "" if the action is allowed. */
export type CapabilityCheck = (capability: string, namespace?: string) => string;

const LEVELS = ['', 'list', 'read', 'write'];

export function capabilityCheck(permissions: TokenPermissions | undefined): CapabilityCheck {
  return (capability, namespace = '*') => {
    // Tokens, roles and policies exist only if ACLs are enabled.
    if (capability === 'access') {
      return permissions?.ACLEnabled && permissions.Management ? '' : 'management';
    }
    if (!permissions || !permissions.ACLEnabled || permissions.Management) {
      return '';
    }
    // A team's member has a namespace, but can neither manage it nor use volumes.
    if (permissions.OwnNamespace && ['namespaces', 'volumes'].includes(capability)) {
      return capability;
    }
    if (capability === 'variables') {
      return Object.values(permissions.Namespaces ?? {}).some((one) => one.Variables?.length) ? '' : capability;
    }
    if (capability === 'read on node pools') {
      return Object.values(permissions.NodePools ?? {}).some((one) => one?.includes('read')) ? '' : capability;
    }
    if (capability === 'namespaces') {
      return Object.keys(permissions.Namespaces ?? {}).length ? '' : capability;
    }
    if (capability === 'volumes') {
      // The storage page also shows plugins and the output store.
      const held = Object.values(permissions.Namespaces ?? {}).flatMap((one) => one.Capabilities ?? []);
      return permissions.Plugin || permissions.Operator || held.some((one) => /volume|list-jobs/.test(one))
        ? ''
        : capability;
    }
    if (capability === 'write on variables') {
      const places = Object.entries(permissions.Namespaces ?? {}).filter(([name]) => ['*', name].includes(namespace));
      const rules = places.flatMap(([, one]) => one.Variables ?? []);
      return rules.some((one) => one.Capabilities?.includes('write')) ? '' : capability;
    }
    const [area, level] = capability.split(':');
    if (area && level) {
      const held =
        { node: permissions.Node, agent: permissions.Agent, operator: permissions.Operator, quota: permissions.Quota }[
          area
        ] ?? '';
      return LEVELS.indexOf(held) >= LEVELS.indexOf(level) ? '' : capability;
    }
    const all = permissions.Namespaces ?? {};
    const places = namespace === '*' ? Object.values(all) : [all[namespace]];
    return places.some((one) => one?.Capabilities?.includes(capability)) ? '' : capability;
  };
}

/** Returns the event topics that the token may follow. Reads that depend on any other topic poll. */
export const topicsFor = (missingCapability: CapabilityCheck): string[] => [
  ...(missingCapability('read-job') ? [] : ['Job', 'Allocation', 'Evaluation', 'Deployment', 'Service', 'Run']),
  ...(missingCapability('node:read') ? [] : ['Node']),
  ...(missingCapability('management') ? [] : ['NodePool']),
];

/** Returns a namespace in which the token has the capability, preferring `wanted`. */
export function namespaceFor(
  permissions: TokenPermissions | undefined,
  capability: string,
  wanted = 'default',
): string {
  const missingCapability = capabilityCheck(permissions);
  return missingCapability(capability, wanted)
    ? (Object.keys(permissions?.Namespaces ?? {}).find((one) => !missingCapability(capability, one)) ?? wanted)
    : wanted;
}

const fits = (pattern: string, path: string): boolean =>
  new RegExp(`^${pattern.replace(/[.+?^${}()|[\]\\]/g, '\\$&').replaceAll('*', '.*')}$`).test(path);

/** Returns the missing capability for a variable, or "". The longest matching path pattern applies. */
export function missingVariableCapability(
  permissions: TokenPermissions | undefined,
  capability: string,
  namespace: string,
  path: string,
): string {
  if (!permissions || !permissions.ACLEnabled || permissions.Management) {
    return '';
  }
  const rules = permissions.Namespaces?.[namespace]?.Variables ?? [];
  const rule = rules.filter((one) => fits(one.Path, path)).sort((a, b) => b.Path.length - a.Path.length)[0];
  return rule?.Capabilities?.includes(capability) ? '' : `${capability} on variable ${path}`;
}

interface PermissionState {
  permissions: TokenPermissions | undefined;
  missingCapability: CapabilityCheck;
  /** As `missingCapability('submit-job')`, but a team's member may cancel and rerun their own jobs without it. */
  missingToCancelOrRerun: (namespace: string) => string;
  unknown: boolean;
  /** Returns true once the permissions have loaded and allow the request. */
  canRead: (capability: string, namespace?: string) => boolean;
}

export function usePermissions(): PermissionState {
  const { data, error } = useRead<TokenPermissions>('/v1/acl/rights');
  const missingCapability = capabilityCheck(data);
  const settled = !!data || !!error;
  return {
    permissions: data,
    missingCapability,
    missingToCancelOrRerun: (namespace) =>
      data?.OwnNamespace === namespace ? '' : missingCapability('submit-job', namespace),
    unknown: !data && !!error,
    canRead: (...what) => settled && !missingCapability(...what),
  };
}
