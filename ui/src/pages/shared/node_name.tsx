// A node's name, where only its id is at hand.
import { useRead } from '../../data/read';
import { useRights } from '../../data/rights';
import type { NodeListStub } from '../../data/types';
import { short } from '../../logic/format';

/** Who may not read nodes has to do with the id. */
export function NodeName({ id }: { id: string }) {
  const path = useRights().reads('node:read') ? '/v1/nodes' : '';
  const { data } = useRead<NodeListStub[]>(path, {}, { topics: ['Node'] });
  return data?.find((one) => one.ID === id)?.Name ?? <span class="mono">{short(id)}</span>;
}
