// Edits a node's dynamic metadata, which overrides its configured metadata.
import { useState } from 'preact/hooks';
import { attempt } from '../../data/actions';
import { write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import type { Node } from '../../data/types';
import { Form, FormEnd, TextField } from '../../parts/field';
import { Section } from '../../parts/page';
import { Pairs } from '../../parts/pairs';
import { Action } from '../../parts/small';

export function NodeMeta({ node }: { node: Node }) {
  const { missingCapability } = usePermissions();
  const [edits, setEdits] = useState(false);
  const [name, setName] = useState('');
  const [value, setValue] = useState('');
  const meta = Object.fromEntries(Object.entries(node.Meta ?? {}).sort(([a], [b]) => a.localeCompare(b)));
  const known = name.trim() in meta;
  const change = async (next: string | null) => {
    const key = name.trim();
    const done = next === null ? `Removed ${key} from ${node.Name}` : `Set ${key} = ${next} on ${node.Name}`;
    const good = await attempt(`Updating the metadata of ${node.Name}`, done, () =>
      write('/v1/client/metadata', { body: { NodeID: node.ID, Meta: { [key]: next } } }),
    );
    if (good) {
      setEdits(false);
      setName('');
      setValue('');
    }
  };
  return (
    <Section
      title="Meta"
      tools={
        !edits && (
          <Action denied={missingCapability('node:write')} onClick={() => setEdits(true)}>
            Set a value
          </Action>
        )
      }
    >
      {edits && (
        <Form
          onSubmit={() => change(value)}
          end={
            <FormEnd cancel={() => setEdits(false)}>
              {known && <Action onClick={() => change(null)}>Remove {name.trim()}</Action>}
            </FormEnd>
          }
        >
          <TextField
            label="Name"
            value={name}
            required
            mono
            placeholder="rack"
            hint={`Jobs use it as \${meta.${name.trim() || 'rack'}}.`}
            onInput={(text) => {
              setName(text);
              setValue(meta[text.trim()] ?? value);
            }}
          />
          <TextField label="Value" value={value} mono onInput={setValue} />
        </Form>
      )}
      {Object.keys(meta).length > 0 ? (
        <Pairs values={meta} />
      ) : (
        !edits && <p class="dim">No metadata is set. Jobs can select nodes by metadata, such as a rack or disk type.</p>
      )}
    </Section>
  );
}
