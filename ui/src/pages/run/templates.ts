// Templates of the cluster: variables below nomad/job-templates/, as Nomad's page keeps them.

import { useEffect, useState } from 'preact/hooks';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { VariableMetadata } from '../../data/types';
import type { Template } from '../../logic/editing/templates';
import { notify } from '../../parts/notice';

const FOLDER = 'nomad/job-templates/';

interface Variable {
  Path: string;
  Items: Record<string, string>;
}

export function useTemplates(): Template[] {
  const { data } = useRead<VariableMetadata[]>(
    '/v1/vars',
    { prefix: FOLDER, namespace: '*' },
    { topics: ['Variable'] },
  );
  const [found, setFound] = useState<Template[]>([]);
  useEffect(() => {
    const read = async (one: VariableMetadata): Promise<Template[]> => {
      const { body } = await api<Variable>(`/v1/var/${one.Path}`, { query: { namespace: one.Namespace } });
      const name = one.Path.slice(FOLDER.length);
      return [{ name, title: name, about: body.Items.description ?? '', text: body.Items.template ?? '' }];
    };
    void Promise.all((data ?? []).map((one) => read(one).catch(() => []))).then((all) => setFound(all.flat()));
  }, [data]);
  return found;
}

export const templatePath = (name: string): string => FOLDER + name.replaceAll(/[^\w~-]/g, '-');

export async function saveTemplate(name: string, text: string): Promise<void> {
  const path = templatePath(name);
  await api(`/v1/var/${path}`, { method: 'PUT', body: { Path: path, Items: { template: text, description: '' } } });
  notify({ tone: 'good', text: `Saved as template ${name}` });
}
