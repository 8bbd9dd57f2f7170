// A node's usage over time, stacked by job.
import { useCallback } from 'preact/hooks';
import type { Node } from '../../data/types';
import { nodePlots, type UsageChart } from '../../logic/usage';
import { UsageHistory } from '../shared/history';

export function NodeHistory({ node }: { node: Node }) {
  const cores = node.NodeResources?.Cpu?.TotalCpuCores ?? 0;
  const megabytes = node.NodeResources?.Memory?.MemoryMB ?? 0;
  const plotsOf = useCallback((chart: UsageChart) => nodePlots(chart, { cores, megabytes }), [cores, megabytes]);
  return <UsageHistory path={`/v1/usage/node/${node.ID}`} plotsOf={plotsOf} />;
}
