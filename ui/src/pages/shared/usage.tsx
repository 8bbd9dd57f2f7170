// The CPU, memory and disk columns shared by job, allocation and node tables.
import type { NodeUsage, Use } from '../../data/types';
import { megabytes, megahertz } from '../../logic/format';
import { UsageBar, UsedBar } from '../../parts/bar';
import type { Column } from '../../parts/table';

/** Returns columns that compare a node's reserved and total resources. */
export function usageColumns<T>(of: (row: T) => NodeUsage | null): Column<T>[] {
  const column = (
    id: string,
    title: string,
    what: 'CPU' | 'MemoryMB' | 'DiskMB',
    format: (value: number) => string,
  ): Column<T> => ({
    id,
    title,
    sort: (row) => {
      const usage = of(row);
      return usage?.Total[what] ? usage.Reserved[what] / usage.Total[what] : 0;
    },
    descending: true,
    cell: (row) => {
      const usage = of(row);
      return (
        usage && <UsageBar name={title} total={usage.Total[what]} reserved={usage.Reserved[what]} format={format} />
      );
    },
  });
  return [
    column('cpu', 'CPU', 'CPU', megahertz),
    column('memory', 'Memory', 'MemoryMB', megabytes),
    column('disk', 'Disk', 'DiskMB', megabytes),
  ];
}

type Amounts = Record<'CPU' | 'MemoryMB', number>;

export interface Using {
  /** Undefined if there are no measurements. */
  Used?: Amounts | undefined;
  Reserved?: Amounts | undefined;
  /** The capacity, for nodes only. */
  Total?: Amounts;
}

/** Treats the usage of an unresponsive node as unknown instead of zero. */
export const measured = (one: Use): Using => (one.Measured || one.Used.MemoryMB ? one : { ...one, Used: undefined });

/**
 * Returns sortable columns for used and reserved resources. Bars are relative to the reservation, or to a node's
 * capacity.
 */
export function usedColumns<T>(of: (row: T) => Using | undefined, more: Partial<Column<T>> = {}): Column<T>[] {
  const both = (id: string, name: string, what: keyof Amounts, format: (value: number) => string): Column<T>[] => [
    {
      id: `${id}-used`,
      title: `${name} used`,
      width: more.extra ? '148px' : '136px',
      sort: (row) => of(row)?.Used?.[what] ?? -1,
      descending: true,
      cell: (row) => {
        const { Used, Reserved, Total } = of(row) ?? {};
        const whole = Total?.[what] || Reserved?.[what];
        if (!Used) return null;
        return whole ? (
          <UsedBar name={name} used={Used[what]} whole={whole} alone={!!more.extra} format={format} />
        ) : (
          <span class="number">{format(Used[what])}</span>
        );
      },
    },
    {
      id,
      title: `${name} reserved`,
      width: '144px',
      sort: (row) => of(row)?.Reserved?.[what] ?? 0,
      descending: true,
      wideOnly: true,
      cell: (row) => {
        const reserved = of(row)?.Reserved?.[what];
        return !!reserved && <span class="number">{format(reserved)}</span>;
      },
      ...more,
    },
  ];
  return [...both('cpu', 'CPU', 'CPU', megahertz), ...both('memory', 'Memory', 'MemoryMB', megabytes)];
}
