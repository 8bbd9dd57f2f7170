// What is typed into the search: a name, or a verb before it, as "restart shop" and "scale shop to 5".

export interface Command {
  /** "" for a name alone. */
  verb: string;
  term: string;
  /** Of `scale`. */
  count?: number;
}

const ALSO: Record<string, string> = { rollback: 'roll back', revert: 'roll back', shell: 'terminal' };

export function commandOf(text: string, verbs: string[]): Command {
  const whole = text.trim().replace(/\s+/g, ' ');
  const word = [...verbs, ...Object.keys(ALSO)].find((one) => whole.toLowerCase().startsWith(`${one} `));
  if (!word) return { verb: '', term: whole };
  const verb = ALSO[word] ?? word;
  const term = whole.slice(word.length + 1);
  const counted = verb === 'scale' && /^(.+?)(?: to)?(?: (\d+))?$/.exec(term);
  return counted
    ? { verb, term: counted[1] ?? '', ...(counted[2] ? { count: Number(counted[2]) } : {}) }
    : { verb, term };
}
