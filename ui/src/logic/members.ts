// The members of a team, each of whom owns one namespace.

export const isMemberNamespace = (namespace: string): boolean => namespace.startsWith('user.');

/** Matches a hint's last sentence if it resumes a member's job. */
const RESUME = /[^.]*: nomad-lite job submit -namespace='?(user\.[^\s']+)'? (?:\S+ )*-resume .*$/;

const ADMINISTRATORS_COMMAND = /\bnomad-lite (?:acl|network|node) /;

/** Returns a hint as this reader can follow it. `ownNamespace` is "" unless the reader is a member. */
export function hintFor(hint: string, ownNamespace: string): string {
  if (ownNamespace && ADMINISTRATORS_COMMAND.test(hint)) return `This needs an administrator. ${hint}`;
  // Only a job's owner can submit it again.
  const owner = RESUME.exec(hint)?.[1];
  if (!owner || owner === ownNamespace) return hint;
  return `${hint.replace(RESUME, '')} To run those items again, choose "Rerun failed items" on the Items tab.`.trim();
}
