// The administration pages. Each kind of object has a list and a form.
import type { ComponentType } from 'preact';
import { usePermissions } from '../data/permissions';
import { Page } from '../parts/page';
import { Empty } from '../parts/small';
import type { Place } from '../router';
import AdmissionPolicies from './administration/admission_policies';
import AuthMethods from './administration/auth_methods';
import Namespaces from './administration/namespaces';
import type { AdministrationProps } from './administration/object';
import Policies from './administration/policies';
import Quotas from './administration/quotas';
import Roles from './administration/roles';
import Tokens from './administration/tokens';
import Unknown from './unknown';

const KINDS: Record<string, { title: string; Body: ComponentType<AdministrationProps>; access: boolean }> = {
  tokens: { title: 'Tokens', Body: Tokens, access: true },
  roles: { title: 'Roles', Body: Roles, access: true },
  policies: { title: 'Policies', Body: Policies, access: true },
  'auth-methods': {
    title: 'Sign-in methods',
    Body: AuthMethods,
    access: true,
  },
  namespaces: { title: 'Namespaces', Body: Namespaces, access: false },
  quotas: { title: 'Quotas', Body: Quotas, access: false },
  'sentinel-policies': {
    title: 'Admission policies',
    Body: AdmissionPolicies,
    access: false,
  },
};

export default function AdministrationPage({ place }: { place: Place }) {
  const { permissions } = usePermissions();
  const kind = KINDS[place.tab || 'tokens'];
  if (!kind) {
    return <Unknown />;
  }
  if (kind.access && permissions && !permissions.ACLEnabled) {
    return (
      <Page title={kind.title}>
        <Empty title="ACLs are disabled: anyone who can reach an agent has full access">
          <p>
            Set <code>acl.enabled = true</code> in every agent's configuration and restart the agents. Then{' '}
            <code>nomad-lite acl bootstrap</code> prints the first token.
          </p>
        </Empty>
      </Page>
    );
  }
  return <kind.Body id={place.id} isNew={place.item === 'new'} />;
}
