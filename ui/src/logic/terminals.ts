// Where a program can run beside a task, and what one needs for it.
import type { May } from '../data/rights';
import type { Task } from '../data/types';

/** A request, or a machine with a system of its own: nothing runs beside them. */
const ALONE = new Set(['http', 'qemu', 'static']);
/** Isolate nothing, so a program beside such a task runs on the node itself. */
const ON_THE_NODE = new Set(['raw_exec', 'mock_driver']);

type Driven = Pick<Task, 'Driver'>;

/** "" if the caller may open a terminal in one of the tasks, else what is missing; undefined where none can have one. */
export function terminalRefused(tasks: Driven[], may: May, namespace: string): string | undefined {
  const refusals = tasks
    .filter((one) => !ALONE.has(one.Driver))
    .map(
      (one) => may('alloc-exec', namespace) || (ON_THE_NODE.has(one.Driver) ? may('alloc-node-exec', namespace) : ''),
    );
  return refusals.find((one) => one === '') ?? refusals[0];
}
