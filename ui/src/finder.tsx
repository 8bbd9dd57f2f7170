// The Ctrl K palette, which accepts searches and commands such as "web", "logs web" and "drain node-7".
import { useEffect, useMemo, useState } from 'preact/hooks';
import { api } from './data/client';
import { type CapabilityCheck, usePermissions } from './data/permissions';
import { type Command, commandOf } from './logic/commands';
import { notify, showError } from './parts/notice';
import './finder.css';
import { finderOpen, helpOpen, PLACES } from './keys';
import { go } from './location';
import { short } from './logic/format';
import { NAVIGATION } from './navigation';
import { Dialog } from './parts/dialog';
import { Icon, type IconName } from './parts/icon';
import { deniedText } from './parts/small';
import { to } from './router';

interface Found {
  ID: string;
  /** The namespace and ID of a job or allocation, or the ID of a node. */
  Scope: string[] | null;
}
interface FuzzyResponse {
  Matches: Record<string, Found[] | null> | null;
}

interface Hit {
  icon: IconName;
  text: string;
  kind: string;
  target: string;
  /** The action to confirm and run on the target page. */
  act?: () => void;
}

const PAUSE_MS = 120;
const TERM_MIN = 2;
const OF_KIND_MAX = 8;

interface Verb {
  icon: IconName;
  text: string;
  /** Returns the page to open. The default is the job's page. */
  target?: (id: string, namespace: string) => string;
  /** The token needs one of these capabilities. */
  needs?: string[];
}

/** The commands, keyed by the verb that precedes a job name. */
const VERBS: Record<string, Verb> = {
  logs: { icon: 'logs', text: 'Logs of', target: (id, namespace) => to.job(id, namespace, 'logs') },
  terminal: { icon: 'terminal', text: 'Terminal in', target: to.exec },
  edit: { icon: 'edit', text: 'Edit', target: to.edit },
  versions: { icon: 'jobs', text: 'Versions of', target: (id, namespace) => to.job(id, namespace, 'versions') },
  restart: { icon: 'restart', text: 'Restart', needs: ['alloc-lifecycle'] },
  stop: { icon: 'stop', text: 'Stop', needs: ['submit-job', 'deregister-job'] },
  start: { icon: 'play', text: 'Start', needs: ['submit-job'] },
  scale: { icon: 'plus', text: 'Scale', needs: ['scale-job', 'submit-job'] },
  promote: { icon: 'up', text: 'Promote', needs: ['submit-job'] },
  'roll back': { icon: 'restart', text: 'Roll back', needs: ['submit-job'] },
};

function jobHit({ ID, Scope }: Found, command: Command, missingCapability: CapabilityCheck): Hit {
  const [namespace = 'default', id = ID] = Scope ?? [];
  const { icon = 'jobs', text = '', target = to.job, needs } = VERBS[command.verb] ?? {};
  const act = () => {
    if (needs?.every((one) => missingCapability(one, namespace))) {
      notify({ tone: 'off', text: deniedText(needs[0] ?? '') });
    } else {
      import('./commands')
        .then(({ executeCommand }) => executeCommand(command, { ID: id, Namespace: namespace }))
        .catch(showError);
    }
  };
  return {
    icon,
    text: `${text} ${ID}${command.count === undefined ? '' : ` to ${command.count}`}`.trim(),
    kind: namespace === 'default' ? 'job' : `job in ${namespace}`,
    target: target(id, namespace),
    ...(needs && { act }),
  };
}

function hitsOf(response: FuzzyResponse, command: Command, missingCapability: CapabilityCheck): Hit[] {
  const { verb } = command;
  const of = (kind: string) => (response.Matches?.[kind] ?? []).slice(0, OF_KIND_MAX);
  const action = VERBS[verb];
  const out = verb === 'drain' ? [] : of('jobs').map((one) => jobHit(one, command, missingCapability));
  for (const { ID, Scope } of of('nodes')) {
    const id = Scope?.[0] ?? ID;
    if (verb === 'drain')
      out.push({ icon: 'nodes', text: `Drain ${ID}`, kind: 'node', target: `${to.node(id)}?drain=ask` });
    else if (!action) out.push({ icon: 'nodes', text: ID, kind: 'node', target: to.node(id) });
  }
  if (!verb) {
    for (const { ID, Scope } of of('allocs')) {
      const id = Scope?.[1] ?? ID;
      out.push({ icon: 'activity', text: ID, kind: `allocation ${short(id)}`, target: to.allocation(id) });
    }
    for (const { ID, Scope } of of('groups')) {
      const [namespace = 'default', job = ''] = Scope ?? [];
      out.push({ icon: 'jobs', text: ID, kind: `group of ${job}`, target: to.group(job, namespace, ID) });
    }
    for (const { ID } of of('services')) {
      out.push({
        icon: 'services',
        text: ID,
        kind: 'service',
        target: `/ui/services?search=${encodeURIComponent(ID)}`,
      });
    }
  }
  return out;
}

/** Search aliases, including Nomad's names for pages. */
const ALIASES: Record<string, string> = { Nodes: 'clients', Storage: 'volumes', Runs: 'workflows' };

interface PageHit extends Hit {
  words: string;
  needs: string;
}
const PAGES: PageHit[] = [
  ...NAVIGATION.flatMap(({ entries }) => entries),
  { text: 'Run job', icon: 'plus' as const, target: '/ui/jobs/run' },
  { text: 'Rebalancing', icon: 'nodes' as const, target: '/ui/rebalancing', needs: 'operator:read' },
  { text: 'Settings', icon: 'settings' as const, target: '/ui/settings/tokens' },
].map(({ text, icon, target, ...more }) => ({
  icon,
  text,
  kind: 'page',
  target,
  needs: ('needs' in more && more.needs) || '',
  words: `${text} ${ALIASES[text] ?? ''}`.toLowerCase(),
}));

export function Finder() {
  return (
    <>
      {finderOpen.value && <Open />}
      {helpOpen.value && <Help />}
    </>
  );
}

function Open() {
  const [text, setText] = useState('');
  const [found, setFound] = useState<{ of: string; hits: Hit[] }>({ of: '', hits: [] });
  /** True if Enter was pressed before the results arrived. */
  const [entered, setEntered] = useState(false);
  const [chosen, setChosen] = useState(0);
  const close = () => {
    finderOpen.value = false;
  };
  const { missingCapability, unknown } = usePermissions();
  const finds = !missingCapability('read-job') || !missingCapability('node:read');
  // biome-ignore lint/correctness/useExhaustiveDependencies: the capability check is recreated on each render
  useEffect(() => {
    const command = commandOf(text, [...Object.keys(VERBS), 'drain']);
    const { term } = command;
    if (term.length < TERM_MIN || !finds) {
      setFound({ of: text, hits: [] });
      return;
    }
    const stop = new AbortController();
    const timer = setTimeout(() => {
      api<FuzzyResponse>('/v1/search/fuzzy', {
        query: { namespace: '*' },
        body: { Text: term, Context: 'all', Namespace: '*' },
        signal: stop.signal,
      }).then(
        ({ body }) => setFound({ of: text, hits: hitsOf(body, command, missingCapability) }),
        () => stop.signal.aborted || setFound({ of: text, hits: [] }),
      );
    }, PAUSE_MS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text, finds]);
  const hits = useMemo(() => {
    const pages = PAGES.filter((one) => !one.needs || unknown || !missingCapability(one.needs));
    const term = text.trim().toLowerCase();
    // The fuzzy search matches only names. The allocation's page resolves a prefix.
    const byId: Hit = { icon: 'activity', text: term, kind: 'allocation ID', target: to.allocation(term) };
    const named = pages.filter((one) => one.words.includes(term)).slice(0, term ? 3 : pages.length);
    return [...named, ...found.hits, ...(/^[\da-f]{6}[\da-f-]*$/.test(term) ? [byId] : [])];
  }, [text, found, missingCapability, unknown]);
  const at = Math.min(chosen, hits.length - 1);
  useEffect(() => {
    document.getElementById(`finder-${at}`)?.scrollIntoView({ block: 'nearest' });
  }, [at]);
  const take = (hit: Hit | undefined) => {
    if (hit) {
      close();
      go(hit.target);
      hit.act?.();
    }
  };
  // Pages are matched locally. Server results are used only if they belong to the current input.
  const settled = found.of === text || hits[at]?.kind === 'page';
  useEffect(() => {
    if (entered && settled) {
      setEntered(false);
      take(hits[at]);
    }
  });
  return (
    <Dialog title="Search" onClose={close}>
      <div class="finder">
        <input
          class="input"
          type="text"
          // biome-ignore lint/a11y/noAutofocus: the dialog is opened to type here
          autofocus
          role="combobox"
          aria-expanded="true"
          aria-controls="finder-hits"
          aria-activedescendant={`finder-${at}`}
          aria-label="Search or command"
          placeholder="web · logs web · restart web · scale web 3 · node-1"
          value={text}
          onInput={(event) => {
            setText(event.currentTarget.value);
            setChosen(0);
            setEntered(false);
          }}
          onKeyDown={(event) => {
            const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
            if (by) {
              event.preventDefault();
              setChosen((at + by + hits.length) % Math.max(1, hits.length));
            } else if (event.key === 'Enter') {
              event.preventDefault();
              setEntered(true);
            }
          }}
        />
        <div id="finder-hits" role="listbox" aria-label="Results" class="finder-hits">
          {hits.map((hit, place) => (
            <button
              key={`${hit.kind}${hit.target}`}
              id={`finder-${place}`}
              type="button"
              role="option"
              tabIndex={-1}
              aria-selected={place === at}
              onPointerMove={() => setChosen(place)}
              onClick={() => take(hit)}
            >
              <Icon name={hit.icon} />
              <span class="grow">{hit.text}</span>
              <span class="dim">{hit.kind}</span>
            </button>
          ))}
          {hits.length === 0 && (
            <p class="dim">{text.trim().length < TERM_MIN ? 'Type at least two characters' : 'No matches'}</p>
          )}
        </div>
        <p class="dim finder-verbs">Commands: {[...Object.keys(VERBS), 'drain'].join(' · ')}</p>
      </div>
    </Dialog>
  );
}

function Help() {
  const rows: [string, string][] = [
    ['Ctrl K', 'Search and commands'],
    ['/', "Focus the page's filter"],
    ['j k Enter', 'Move through a list'],
    ['l', 'Logs'],
    ['x', 'Terminal'],
    ['e', 'Edit'],
    ...Object.entries(PLACES).map(([key, [text]]): [string, string] => [`g ${key}`, text]),
  ];
  return (
    <Dialog
      title="Shortcuts"
      onClose={() => {
        helpOpen.value = false;
      }}
    >
      <dl class="keys">
        {rows.map(([keys, text]) => (
          <div key={keys}>
            <dt>
              {keys.split(/ (?!K)/).map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
      <p class="dim">You can disable these shortcuts in Settings.</p>
    </Dialog>
  );
}
