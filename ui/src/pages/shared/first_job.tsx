// Tells a user without jobs how to start one.
import type { ComponentChildren } from 'preact';
import { isMember } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { href } from '../../location';
import { Action } from '../../parts/small';

/** `children` introduce job files, which a team's members do not use. */
export function FirstJob({ children }: { children: ComponentChildren }) {
  const { missingCapability } = usePermissions();
  if (isMember.value) {
    return (
      <p>
        Submit a command in your shell with <code>nomad-lite job submit -here</code>, and it appears here.
      </p>
    );
  }
  return (
    <>
      <p>{children}</p>
      <Action kind="main" icon="plus" href={href('/ui/jobs/run')} denied={missingCapability('submit-job')}>
        Run a job
      </Action>
    </>
  );
}
