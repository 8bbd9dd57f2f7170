// Shows the last lines of a task's log, preferring stderr.
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { open } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { href } from '../../location';
import { logProblem, plainText } from '../../logic/logs/log_lines';
import { to } from '../../router';
import './last_lines.css';

const TAIL_BYTES = 4000;

async function tail(alloc: string, task: string, type: string, count: number, signal: AbortSignal): Promise<string[]> {
  const response = await open(`/v1/client/fs/logs/${alloc}`, {
    signal,
    query: { task, type, origin: 'end', offset: TAIL_BYTES, plain: true },
  });
  return plainText(await response.text())
    .trimEnd()
    .split('\n')
    .slice(-count)
    .filter(Boolean);
}

interface LastLinesProps {
  namespace: string;
  alloc: string;
  task: string;
  count: number;
  /** True for a healthy task, for which stdout is preferred. */
  isHealthy?: boolean;
  /** The lines are reloaded when this value changes. */
  attempt?: number;
  /** The content to show if there are no lines. */
  instead?: ComponentChildren;
  /** The text of the link to the whole log. */
  link?: string;
}

export function LastLines({
  namespace,
  alloc,
  task,
  count,
  isHealthy = false,
  attempt = 0,
  instead,
  link = 'Full log',
}: LastLinesProps) {
  const denied = usePermissions().missingCapability('read-logs', namespace);
  const [{ lines, type }, setFound] = useState<{ lines: string[]; type: string }>({ lines: [], type: '' });
  const [why, setWhy] = useState('');
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new `attempt` has new output
  useEffect(() => {
    if (denied) {
      setWhy(`Your token lacks ${denied}.`);
      return;
    }
    const stop = new AbortController();
    const order = isHealthy ? ['stdout', 'stderr'] : ['stderr', 'stdout'];
    const read = async () => {
      try {
        for (const one of order) {
          const found = await tail(alloc, task, one, count, stop.signal);
          if (found.length) {
            setFound({ lines: found, type: one });
            return;
          }
        }
        setWhy('The task has no output.');
      } catch (error) {
        if (!stop.signal.aborted) setWhy(`There is no output to show: ${logProblem((error as Error).message)}.`);
      }
    };
    void read();
    return () => stop.abort();
  }, [alloc, task, count, isHealthy, denied, attempt]);
  return (
    <div class="last-lines">
      {lines.length ? <pre>{lines.join('\n')}</pre> : instead || <span class="dim">{why}</span>}
      {lines.length > 0 && <a href={href(to.logs(alloc, task, type))}>{link}</a>}
    </div>
  );
}
