// Built-in and cluster templates. As in Nomad, cluster templates are variables under nomad/job-templates/.

import { useEffect, useState } from 'preact/hooks';
import { type ApiError, api, write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { NodeListStub, VariableMetadata } from '../../data/types';
import { helloFor, TEMPLATES, type Template } from '../../logic/editing/templates';
import { ask } from '../../parts/dialog';
import { notify } from '../../parts/notice';

const DIRECTORY = 'nomad/job-templates/';

interface Variable {
  Path: string;
  Items: Record<string, string>;
}

const NODES_SAMPLED = 20;

/** Returns the built-in templates. Hello uses raw_exec only if no node has exec. */
export function useBuiltIn(): Template[] {
  const path = usePermissions().canRead('node:read') ? '/v1/nodes' : '';
  const { data } = useRead<NodeListStub[]>(path, { filter: 'Status == "ready"', per_page: NODES_SAMPLED });
  const offers = (driver: string) => data?.some((one) => one.Drivers?.[driver]?.Healthy);
  return [helloFor(offers('raw_exec') && !offers('exec') ? 'raw_exec' : 'exec'), ...TEMPLATES];
}

export function useTemplates(): Template[] {
  const { data } = useRead<VariableMetadata[]>('/v1/vars', { prefix: DIRECTORY, namespace: '*' });
  const [found, setFound] = useState<Template[]>([]);
  useEffect(() => {
    const read = async (one: VariableMetadata): Promise<Template[]> => {
      const { body } = await api<Variable>(`/v1/var/${one.Path}`, { query: { namespace: one.Namespace } });
      const name = one.Path.slice(DIRECTORY.length);
      return [{ name, title: name, about: body.Items.description ?? '', text: body.Items.template ?? '' }];
    };
    void Promise.all((data ?? []).map((one) => read(one).catch(() => []))).then((all) => setFound(all.flat()));
  }, [data]);
  return found;
}

export const templatePath = (name: string): string => DIRECTORY + name.replaceAll(/[^\w~-]/g, '-');

export async function saveTemplate(name: string, text: string): Promise<void> {
  const path = templatePath(name);
  const save = (cas: number) =>
    write(`/v1/var/${path}`, { cas, body: { Path: path, Items: { template: text, description: '' } } });
  try {
    await save(0);
  } catch (error) {
    if ((error as ApiError).status !== 409) throw error;
    const effect = 'A template with this name already exists.';
    if (!(await ask({ title: `Replace the template ${name}?`, effect, action: 'Replace', danger: true }))) return;
    await save((JSON.parse((error as Error).message) as VariableMetadata).ModifyIndex);
  }
  notify({ tone: 'good', text: `Saved as template ${name}` });
}
