// What may stand in a job file, read from the tables that the agent itself reads it by (src/jobspec/hcl/rules_*.cc, driver_options.cc).
import { readdirSync, readFileSync } from 'node:fs';

const ROW =
  /(?:\b(?:block|blocks|free_block|labelled)\(\s*|\{)"(\w+)",|\barg\("(\w+)"|add_map\(\w+, "(\w+)"|add_placement<|add_sugar<|&(\w+)_rules\b/g;

/** Blocks by the name of their table: `job` has arguments and blocks, each with the table of its inside ("" for free content). */
export function hclNames(folder) {
  const tables = {};
  for (const file of readdirSync(`${folder}/hcl`).filter((name) => /^rules_.*\.cc$/.test(name))) {
    const text = readFileSync(`${folder}/hcl/${file}`, 'utf8');
    const functions = text.split(/^const Rules& (\w+)_rules\(\) \{$/m);
    for (let at = 1; at < functions.length; at += 2) {
      const table = { arguments: [], blocks: {} };
      let block = '';
      for (const [whole, named, argument, map, inside] of functions[at + 1].split(/^}$/m)[0].matchAll(ROW)) {
        if (named) {
          block = named;
          table.blocks[block] = '';
        } else if (argument) table.arguments.push(argument);
        else if (map) table.blocks[map] = '';
        else if (inside && block) table.blocks[block] = inside;
        else if (whole === 'add_placement<')
          Object.assign(table.blocks, { constraint: 'constraint', affinity: 'affinity', spread: 'spread' });
        else if (whole === 'add_sugar<') Object.assign(table.blocks, { vault: 'vault', secret: 'secret' });
      }
      tables[functions[at]] = table;
    }
  }
  const drivers = {};
  const options = readFileSync(`${folder}/driver_options.cc`, 'utf8').split(
    /^std::vector<DriverOption> (\w+)_options\(\) \{$/m,
  );
  for (let at = 1; at < options.length; at += 2) {
    const body = options[at + 1].split(/^}$/m)[0];
    drivers[options[at]] = [...body.matchAll(/^ {8}\{"(\w+)"/gm)].map(([, name]) => name);
  }
  return { tables, drivers };
}
