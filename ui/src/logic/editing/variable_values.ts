// The values that a job's variables were given, by files and on the command line, as one text like a variables file.

/**
 * What stands on a command line is text, which numbers and truth values are made of too; only where a list or an object is
 * declared is it an expression.
 */
function lineOf(source: string, name: string, value: string): string {
  const [, declared = ''] = source.split(new RegExp(`^\\s*variable\\s+"?${name}"?\\s*{`, 'm'));
  const [own = ''] = declared.split(/^\s*variable\s/m);
  const text = JSON.stringify(value).replaceAll(/[$%](?=\{)/g, '$&$&');
  return `${name} = ${/\btype\s*=\s*(list|set|map|object|tuple)\b/.test(own) ? value : text}`;
}

/** Those of the command line count more, and no name may stand there twice. */
export function variableValues(
  source: string,
  flags: Record<string, string> | null | undefined,
  file: string | undefined,
): string {
  let rest = file ?? '';
  const lines = Object.entries(flags ?? {}).map(([name, value]) => {
    rest = rest.replace(new RegExp(`^[ \\t]*${name}[ \\t]*=.*\\n?`, 'm'), '');
    return lineOf(source, name, value);
  });
  return [...lines, rest].filter(Boolean).join('\n');
}
