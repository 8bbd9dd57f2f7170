// Where in a job file one is: the blocks around a place, without parsing what is still being written.

export interface Around {
  /** Names of the blocks from the outside in: `job`, `group`, `task`. */
  blocks: string[];
  /** Whether a name may stand here: not inside of a value, a string or a comment. */
  atName: boolean;
}

/** Tokens that matter: what hides braces, the braces themselves, names, and ends of lines. */
const TOKEN =
  /#[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|<<-?\s*(\w+)\n[\s\S]*?(?:\n\s*\1\s*(?=\n|$)|$)|"(?:[^"\\\n]|\\.)*(?:"|(?=\n)|$)|[{}\n=[\]]|[\w-]+/g;

export function around(text: string, at: number): Around {
  const before = text.slice(0, at);
  const blocks: string[] = [];
  let first = '';
  let hasValue = false;
  let closed = true;
  let lists = 0;
  for (const found of before.matchAll(TOKEN)) {
    const token = found[0];
    const end = (found.index ?? 0) + token.length;
    closed = true;
    if (token === '{') {
      blocks.push(hasValue ? '' : first);
      first = '';
      hasValue = false;
    } else if (token === '}') {
      blocks.pop();
      first = '';
      hasValue = false;
    } else if (token === '\n') {
      first = '';
      hasValue = lists > 0;
    } else if (token === '=') hasValue = true;
    else if (token === '[') ++lists;
    else if (token === ']') --lists;
    else if (/^["#/<]/.test(token))
      closed = end < at || (token.startsWith('"') && token.length > 1 && token.endsWith('"'));
    else if (!first && end < at) first = token;
  }
  return { blocks, atName: closed && !hasValue && !first };
}

interface Table {
  arguments: string[];
  /** Each with the place of its inside among the tables; null for free content. */
  blocks: Record<string, number | null>;
}

/** What may stand in a job file, as the agent tells it (src/jobspec/hcl/names.h). The first table is the job's. */
export interface JobNames {
  tables: Table[];
  drivers: Record<string, string[]>;
}

/** What may stand inside these blocks, outermost first. */
export function namesIn(names: JobNames, blocks: string[]): Table {
  let table: Table | undefined = { arguments: [], blocks: { job: 0, variable: null, locals: null } };
  for (const block of blocks) {
    table = names.tables[table?.blocks[block] ?? -1];
  }
  return table ?? { arguments: [], blocks: {} };
}
