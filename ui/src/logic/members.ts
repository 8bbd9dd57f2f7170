// The members of a team, each of whom owns one namespace.

export const isMemberNamespace = (namespace: string): boolean => namespace.startsWith('user.');

/** Matches a hint's last sentence if it resumes a member's job. */
const RESUME = /[^.]*: nomad-lite job submit -namespace='?(user\.[^\s']+)'? (?:\S+ )*-resume .*$/;

/** Returns a hint as this reader can follow it. Only a job's owner can submit it again. */
export function hintFor(hint: string, ownNamespace: string): string {
  const owner = RESUME.exec(hint)?.[1];
  if (!owner || owner === ownNamespace) return hint;
  return `${hint.replace(RESUME, '')} You can rerun those items on the job's page.`.trim();
}
