// The CPU that a task reserves.
import type { AllocatedTaskResources } from '../data/types';

/** Returns the task's MHz, including the cores of an item of `job submit -here`. */
export const reservedCpu = ({ Cpu }: Pick<AllocatedTaskResources, 'Cpu'>): number =>
  (Cpu?.CpuShares ?? 0) + (Cpu?.ItemCores?.CPUShares ?? 0);
