// Shares of a whole as a bar with its numbers: allocations by status, or what is used, reserved and left.
import type { Tone } from '../logic/status';
import './bar.css';

export interface Share {
  /** "running", "failed": what the number counts. */
  name: string;
  count: number;
  tone: Tone;
}

/** Counts of allocations; `wanted` adds what is missing as empty room. */
export function CountBar({ shares, wanted = 0 }: { shares: Share[]; wanted?: number }) {
  const there = shares.filter((one) => one.count > 0);
  const sum = there.reduce((all, one) => all + one.count, 0);
  const whole = Math.max(sum, wanted, 1);
  // A narrow column cuts the end: what is bad is said first.
  const worst = [...there].sort((a, b) => Number(b.tone === 'bad') - Number(a.tone === 'bad'));
  const said = worst.map((one) => `${one.count} ${one.name}`).join(', ') || 'none';
  return (
    <span class="count-bar" title={said}>
      <span class="bar" aria-hidden="true">
        {there.map((one) => (
          <i key={one.name} class={one.tone} style={{ width: `${(100 * one.count) / whole}%` }} />
        ))}
      </span>
      <span class="number">{said}</span>
    </span>
  );
}

interface UsageBarProps {
  /** "CPU", "Memory". */
  name: string;
  total: number;
  reserved: number;
  /** What is really taken now, if it is known. */
  used?: number | undefined;
  format: (value: number) => string;
}

/** The three values that people mix up: used, reserved for allocations, and left for further ones. */
export function UsageBar({ name, total, reserved, used, format }: UsageBarProps) {
  const percent = (value: number) => `${Math.min(100, total > 0 ? (100 * value) / total : 0)}%`;
  const left = Math.max(0, total - reserved);
  const text = `${name}: ${used === undefined ? '' : `${format(used)} used, `}${format(reserved)} reserved, ${format(left)} left of ${format(total)}`;
  return (
    <span class="usage" title={text}>
      <span class="hidden-label">{text}</span>
      <span class="usage-text number" aria-hidden="true">
        <span>{format(reserved)}</span> <span class="dim">of {format(total)}</span>
      </span>
      <span class="bar" aria-hidden="true">
        {reserved > 0 && (
          <i class={total > 0 && reserved / total > 0.95 ? 'wait' : 'reserved'} style={{ width: percent(reserved) }} />
        )}
        {used !== undefined && <i class="used" style={{ width: percent(used) }} />}
      </span>
    </span>
  );
}

interface UsedBarProps extends Pick<UsageBarProps, 'name' | 'format'> {
  used: number;
  whole: number;
  /** The whole is said, because no column beside it does. */
  alone: boolean;
}

/** What is in use of a reservation, or of all that a node has. */
export function UsedBar({ name, used, whole, alone, format }: UsedBarProps) {
  const percent = Math.round((100 * used) / whole);
  return (
    <span class="usage" title={`${name}: ${format(used)} used of ${format(whole)}`}>
      <span class="usage-text number">
        <span>{format(used)}</span>{' '}
        {alone ? <span class="dim">of {format(whole)}</span> : <span class="dim share">{percent} %</span>}
      </span>
      <span class="bar" aria-hidden="true">
        {used >= 0.5 && (
          <i class={percent > 95 ? 'wait' : 'reserved'} style={{ width: `${Math.min(100, percent)}%` }} />
        )}
      </span>
    </span>
  );
}
