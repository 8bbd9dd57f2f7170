// Manages OIDC and JWT auth methods.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { attempt } from '../../data/actions';
import { write } from '../../data/client';
import { useRead } from '../../data/read';
import type { ACLAuthMethod, ACLBindingRule, ACLRole } from '../../data/types';
import { go, href } from '../../location';
import { CheckField, ChoiceField, Form, FormEnd, TextField } from '../../parts/field';
import { Section } from '../../parts/page';
import { Action } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { redirectUri } from '../shared/sign_in';
import { type AdministrationProps, type EditProps, ObjectList, ObjectPage } from './object';

type Method = Pick<ACLAuthMethod, 'Name' | 'Type' | 'Default'>;

const COLUMNS: Column<Method>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '30%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration('auth-methods', one.Name))}>{one.Name}</a>,
  },
  {
    id: 'type',
    title: 'Type',
    cell: (one) => (one.Type.toUpperCase() === 'OIDC' ? 'identity provider (OIDC)' : 'signed token (JWT)'),
  },
  { id: 'default', title: 'Default', cell: (one) => (one.Default ? 'yes' : '') },
];

export default function AuthMethods({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
}

function List() {
  const read = useRead<Method[]>('/v1/acl/auth-methods', {}, { every: 15_000 });
  return (
    <ObjectList
      kind="auth-methods"
      title="Sign-in methods"
      noun="method"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Type]}
      needs="management"
      empty={<p>A sign-in method lets users sign in with their account at your identity provider.</p>}
    />
  );
}

const One = ({ id }: { id: string }) => (
  <ObjectPage<ACLAuthMethod>
    kind="auth-methods"
    noun="sign-in method"
    list="sign-in methods"
    id={id}
    route="/v1/acl/auth-method"
    effect="Deletes the method and its binding rules. Existing tokens remain valid until they expire."
  >
    {(edit) =>
      id ? (
        <>
          <Rules method={id} />
          <Section title="Settings">
            <Edit {...edit} />
          </Section>
        </>
      ) : (
        <Edit {...edit} />
      )
    }
  </ObjectPage>
);

const GRANTS: [string, string][] = [
  ['role', 'a role'],
  ['policy', 'a policy'],
  ['management', 'full access (management)'],
];

/** Loads one binding rule, because the list returns only IDs. A method has few rules. */
function Rule({ id, show }: { id: string; show: (rule: ACLBindingRule) => ComponentChildren }) {
  const { data } = useRead<ACLBindingRule>(`/v1/acl/binding-rule/${id}`, {});
  return <>{data && show(data)}</>;
}

function NewRule({ method, done }: { method: string; done: () => void }) {
  const [selector, setSelector] = useState('');
  const [type, setType] = useState('role');
  const [bound, setBound] = useState('');
  const named = type !== 'management';
  const { data } = useRead<Pick<ACLRole, 'Name'>[]>(
    named ? (type === 'role' ? '/v1/acl/roles' : '/v1/acl/policies') : '',
  );
  const choices = data?.map((one) => one.Name) ?? [];
  const chosen = choices.includes(bound) ? bound : (choices[0] ?? '');
  const save = async () => {
    const body = { AuthMethod: method, Selector: selector, BindType: type, BindName: named ? chosen : '' };
    await write('/v1/acl/binding-rule', { body });
    done();
  };
  return (
    <Form onSubmit={save} end={<FormEnd action="Add" cancel={done} />}>
      <TextField
        label="Selector"
        value={selector}
        onInput={setSelector}
        mono
        placeholder={'"engineers" in list.groups'}
        hint="An expression over the mapped claims. Leave it empty to match all users."
      />
      <ChoiceField label="Grants" value={type} options={GRANTS} onChange={setType} />
      {named && (
        <ChoiceField
          label={type === 'role' ? 'Role' : 'Policy'}
          value={chosen}
          options={choices.map((one): [string, string] => [one, one])}
          onChange={setBound}
          required
          hint={
            data?.length === 0 &&
            (type === 'role' ? (
              <>
                There are no roles yet: <a href={href(to.create('roles'))}>create one</a>, or choose a policy.
              </>
            ) : (
              <>
                There are no policies yet: <a href={href(to.create('policies'))}>create one</a>.
              </>
            ))
          }
        />
      )}
    </Form>
  );
}

/** Lists a method's binding rules. A user who matches no rule cannot sign in. */
function Rules({ method }: { method: string }) {
  const read = useRead<ACLBindingRule[]>('/v1/acl/binding-rules', {});
  const [adding, setAdding] = useState(false);
  const rules = (read.data ?? []).filter((one) => one.AuthMethod === method);
  const columns: Column<ACLBindingRule>[] = [
    {
      id: 'who',
      title: 'Selector',
      width: '50%',
      cell: ({ ID }) => (
        <Rule id={ID} show={({ Selector }) => (Selector ? <code title={Selector}>{Selector}</code> : 'all users')} />
      ),
    },
    {
      id: 'gets',
      title: 'Grants',
      cell: ({ ID }) => (
        <Rule
          id={ID}
          show={({ BindType, BindName }) => (BindType === 'management' ? 'everything' : `${BindType} ${BindName}`)}
        />
      ),
    },
    {
      id: 'remove',
      title: '',
      width: '100px',
      align: 'right',
      cell: (one) => (
        <Action
          kind="quiet"
          onClick={() =>
            attempt('Removing the rule', 'The rule was removed', () =>
              write(`/v1/acl/binding-rule/${one.ID}`, { method: 'DELETE' }),
            ).then(() => read.refresh())
          }
        >
          Remove
        </Action>
      ),
    },
  ];
  return (
    <Section
      title="Binding rules"
      tools={
        !adding && (
          <Action icon="plus" kind="quiet" onClick={() => setAdding(true)}>
            Add a rule
          </Action>
        )
      }
    >
      {rules.length > 0 && (
        <Table name="rules" label="Rules" plain columns={columns} rows={rules} keyOf={(one) => one.ID} />
      )}
      {rules.length === 0 && !adding && read.data && (
        <p class="wait-word">
          Users cannot sign in with this method yet. Add a rule that grants them a role or policy.
        </p>
      )}
      {adding && (
        <NewRule
          method={method}
          done={() => {
            setAdding(false);
            read.refresh();
          }}
        />
      )}
    </Section>
  );
}

const toLines = (values: Record<string, string> | null | undefined): string =>
  Object.entries(values ?? {})
    .map(([from, name]) => `${from} = ${name}`)
    .join('\n');
const fromLines = (text: string): Record<string, string> =>
  Object.fromEntries(
    text
      .split('\n')
      .map((line) => line.split('=').map((one) => one.trim()))
      .flatMap(([from, name]): [string, string][] => (from && name ? [[from, name]] : [])),
  );
const toList = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

const TYPES: [string, string][] = [
  ['OIDC', 'identity provider (OIDC)'],
  ['JWT', 'signed tokens for programs (JWT)'],
];

const valuesOf = (method: ACLAuthMethod | undefined, config = method?.Config) => ({
  Name: method?.Name ?? '',
  Type: method?.Type.toUpperCase() ?? 'OIDC',
  'Discovery URL': config?.OIDCDiscoveryURL ?? '',
  'Client ID': config?.OIDCClientID ?? '',
  'Client secret': '',
  Scopes: config?.OIDCScopes?.join(' ') ?? '',
  'Allowed redirect URIs':
    config?.AllowedRedirectURIs?.join('\n') ?? `${redirectUri()}\nhttp://localhost:4649/oidc/callback`,
  'JWKS URL': config?.JWKSURL ?? '',
  Audiences: config?.BoundAudiences?.join(' ') ?? '',
  Claims: toLines(method ? config?.ClaimMappings : { email: 'email' }),
  'List claims': toLines(method ? config?.ListClaimMappings : { groups: 'groups' }),
  'Session lifetime': `${method?.MaxTokenTTL ?? '8h'}`,
  'Use as the default method': !!method?.Default,
});

const bodyOf = (values: ReturnType<typeof valuesOf>, base: ACLAuthMethod | undefined) => ({
  ...base,
  Name: values.Name.trim(),
  Type: values.Type,
  Default: values['Use as the default method'],
  MaxTokenTTL: values['Session lifetime'],
  TokenLocality: base?.TokenLocality || 'local',
  Config: {
    ...base?.Config,
    BoundAudiences: toList(values.Audiences),
    ClaimMappings: fromLines(values.Claims),
    ListClaimMappings: fromLines(values['List claims']),
    ...(values.Type === 'OIDC'
      ? {
          OIDCDiscoveryURL: values['Discovery URL'].trim(),
          OIDCClientID: values['Client ID'].trim(),
          // The redacted secret keeps the stored one.
          OIDCClientSecret: values['Client secret'] || base?.Config?.OIDCClientSecret,
          OIDCScopes: toList(values.Scopes),
          AllowedRedirectURIs: toList(values['Allowed redirect URIs']),
        }
      : { JWKSURL: values['JWKS URL'].trim() }),
  },
});

const Edit = (edit: EditProps<ACLAuthMethod>) => (
  <ObjectForm
    {...edit}
    valuesOf={valuesOf}
    request={(values, base) => ['/v1/acl/auth-method', bodyOf(values, base)]}
    // A new method needs rules, which its page has.
    done={(saved) => (saved && !edit.stored ? go(to.administration('auth-methods', saved.body.Name)) : edit.done())}
  >
    {(field, values) => (
      <>
        {!edit.stored && <TextField {...field('Name')} required mono hint="Shown on the button “Sign in with NAME”." />}
        {!edit.stored && <ChoiceField {...field('Type')} options={TYPES} />}
        {values.Type === 'OIDC' ? (
          <>
            <TextField {...field('Discovery URL')} required mono placeholder="https://id.example.com" />
            <TextField {...field('Client ID')} required mono />
            <TextField
              {...field('Client secret')}
              mono
              hint={edit.stored && 'Leave this empty to keep the current secret.'}
            />
            <TextField {...field('Scopes')} mono placeholder="groups" />
            <TextField
              {...field('Allowed redirect URIs')}
              rows={3}
              mono
              hint="The URIs of the web interface and the CLI. Register them with the provider too."
            />
          </>
        ) : (
          <TextField {...field('JWKS URL')} mono placeholder="https://id.example.com/.well-known/jwks.json" />
        )}
        <TextField {...field('Audiences')} mono hint="Only tokens for these audiences are accepted." />
        <TextField
          {...field('Claims')}
          rows={2}
          mono
          hint="Write CLAIM = NAME. Binding rules refer to the claim as value.NAME."
        />
        <TextField {...field('List claims')} rows={2} mono hint="list.NAME" />
        <TextField {...field('Session lifetime')} mono placeholder="8h" />
        <CheckField {...field('Use as the default method')} />
      </>
    )}
  </ObjectForm>
);
