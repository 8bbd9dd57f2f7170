// The last results of a check as small squares, the newest at the right.
import type { CheckQueryResult } from '../../data/types';
import './verdict.css';

export function CheckHistory({ check: { History } }: { check: CheckQueryResult }) {
  if (!History?.length) {
    return null;
  }
  const text = `${History.filter((one) => one === 'success').length} of the last ${History.length} checks passed`;
  return (
    <span class="check-history" role="img" aria-label={text} title={text}>
      {History.map((one, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a square is its place
        <i key={at} class={one} />
      ))}
    </span>
  );
}
