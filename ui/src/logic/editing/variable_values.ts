// Merges a job's variable files and command-line values into one variables file.

/** `deploy` refuses to undo a version whose variables have this comment (src/cli/deploy/provenance.cc). */
export const EDIT_MARK = '# Edited in the web interface.\n';

/** Formats one assignment. A command-line value is a string, unless the variable is declared as a list or an object. */
function lineOf(source: string, name: string, value: string): string {
  const [, declared = ''] = source.split(new RegExp(`^\\s*variable\\s+"?${name}"?\\s*{`, 'm'));
  const [own = ''] = declared.split(/^\s*variable\s/m);
  const text = JSON.stringify(value).replaceAll(/[$%](?=\{)/g, '$&$&');
  return `${name} = ${/\btype\s*=\s*(list|set|map|object|tuple)\b/.test(own) ? value : text}`;
}

/** Returns the merged values. Command-line values take precedence, and each name appears once. */
export function variableValues(
  source: string,
  flags: Record<string, string> | null | undefined,
  file: string | undefined,
): string {
  let rest = (file ?? '').replace(EDIT_MARK, '');
  const lines = Object.entries(flags ?? {}).map(([name, value]) => {
    rest = rest.replace(new RegExp(`^[ \\t]*${name}[ \\t]*=.*\\n?`, 'm'), '');
    return lineOf(source, name, value);
  });
  return [...lines, rest].filter(Boolean).join('\n');
}
