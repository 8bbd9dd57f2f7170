// The editor of job files and JSON: CodeMirror with the names of our language.

import {
  autocompletion,
  type CompletionContext,
  closeBrackets,
  closeBracketsKeymap,
  completionKeymap,
} from '@codemirror/autocomplete';
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands';
import {
  bracketMatching,
  foldGutter,
  foldKeymap,
  indentOnInput,
  indentUnit,
  StreamLanguage,
  type StreamParser,
  syntaxHighlighting,
} from '@codemirror/language';
import { lintGutter, lintKeymap, setDiagnostics } from '@codemirror/lint';
import { highlightSelectionMatches, search, searchKeymap } from '@codemirror/search';
import { EditorState } from '@codemirror/state';
import { drawSelection, EditorView, highlightActiveLine, keymap, lineNumbers } from '@codemirror/view';
import { classHighlighter } from '@lezer/highlight';
import { useEffect, useRef } from 'preact/hooks';
import { href } from '../location';
import { around, type JobNames, namesIn } from '../logic/editing/hcl_place';
import './editor.css';

export interface Finding {
  /** From 1; 0 where there is no place. */
  line: number;
  column: number;
  endLine: number;
  endColumn: number;
  severity: 'error' | 'warning';
  text: string;
}

interface HclState {
  heredoc: string;
  comment: boolean;
  /** Brackets that are open. */
  depth: number;
}

const hcl: StreamParser<HclState> = {
  name: 'hcl',
  startState: () => ({ heredoc: '', comment: false, depth: 0 }),
  token(stream, state) {
    if (state.heredoc) {
      if (stream.sol() && stream.match(new RegExp(`^\\s*${state.heredoc}\\s*$`))) state.heredoc = '';
      else stream.skipToEnd();
      return 'string';
    }
    if (state.comment) {
      if (stream.skipTo('*/')) {
        stream.match('*/');
        state.comment = false;
      } else stream.skipToEnd();
      return 'comment';
    }
    if (stream.eatSpace()) return null;
    if (stream.match(/^(#|\/\/).*/)) return 'comment';
    if (stream.match('/*')) {
      state.comment = true;
      return 'comment';
    }
    const heredoc = stream.match(/^<<-?\s*(\w+)/) as RegExpMatchArray | null;
    if (heredoc) {
      state.heredoc = heredoc[1] ?? '';
      return 'string';
    }
    if (stream.match(/^"(?:[^"\\]|\\.)*"?/)) return 'string';
    if (stream.match(/^\d[\d.]*/)) return 'number';
    if (stream.match(/^(true|false|null|for|in|if)\b/)) return 'atom';
    // What stands before `=` is an argument, before a brace or a label the type of a block.
    if (stream.match(/^[\w-]+(?=\s*=[^=])/)) return 'propertyName';
    if (stream.match(/^[\w-]+(?=\s*("[^"]*"\s*)*\{)/)) return 'keyword';
    if (stream.match(/^[\w-]+/)) return 'variableName';
    const sign = stream.next() ?? '';
    if ('{[('.includes(sign)) ++state.depth;
    else if ('}])'.includes(sign)) state.depth = Math.max(0, state.depth - 1);
    return null;
  },
  indent: ({ depth, heredoc }, after, { unit }) =>
    heredoc ? null : Math.max(0, depth - (/^\s*[}\])]/.test(after) ? 1 : 0)) * unit,
  languageData: {
    indentOnInput: /^\s*[}\])]$/,
    commentTokens: { line: '#', block: { open: '/*', close: '*/' } },
    closeBrackets: { brackets: ['{', '[', '(', '"'] },
  },
};

let asked: Promise<JobNames | undefined> | undefined;

/** Asked for once; while the agent does not answer nothing is completed, and the next key asks again. */
function jobNames(): Promise<JobNames | undefined> {
  asked ??= fetch(href('/ui/assets/job-names.json'))
    .then((answer) => (answer.ok ? answer.json() : Promise.reject(new Error(answer.statusText))))
    .catch(() => {
      asked = undefined;
    });
  return asked;
}

/** Options of a driver, as far as the text above names the driver. */
function optionsOf(names: JobNames, text: string, at: number): string[] {
  const driver = [...text.slice(0, at).matchAll(/\bdriver\s*=\s*"([\w-]+)"/g)].at(-1)?.[1] ?? '';
  return names.drivers[driver] ?? [];
}

async function complete(context: CompletionContext) {
  const word = context.matchBefore(/[\w-]*/);
  if (!word || (word.from === word.to && !context.explicit)) {
    return null;
  }
  const text = context.state.doc.toString();
  const { blocks, atName } = around(text, word.from);
  const names = atName && (await jobNames());
  if (!names) {
    return null;
  }
  if (blocks.at(-1) === 'config') {
    return {
      from: word.from,
      options: optionsOf(names, text, word.from).map((label) => ({ label, type: 'property', apply: `${label} = ` })),
    };
  }
  const here = namesIn(names, blocks);
  return {
    from: word.from,
    options: [
      ...here.arguments.map((label) => ({ label, type: 'property', apply: `${label} = ` })),
      ...Object.keys(here.blocks).map((label) => ({ label, type: 'keyword', detail: 'block' })),
    ],
  };
}

interface EditorProps {
  /** What it shows; another object replaces all that was written since. */
  content: { text: string };
  label: string;
  onChange: (text: string) => void;
  findings?: Finding[];
  /** Where the cursor goes when it changes. */
  jump?: { line: number; column: number } | undefined;
  onRun?: () => void;
  readOnly?: boolean;
}

export default function Editor({
  content,
  label,
  onChange,
  findings = [],
  jump,
  onRun,
  readOnly = false,
}: EditorProps) {
  const box = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | undefined>(undefined);
  const calls = useRef({ onChange, onRun });
  calls.current = { onChange, onRun };

  // biome-ignore lint/correctness/useExhaustiveDependencies: made once; what changes is handed over below
  useEffect(() => {
    const nonce = document.querySelector<HTMLMetaElement>('meta[name=csp-nonce]')?.nonce ?? '';
    const made = new EditorView({
      parent: box.current as HTMLElement,
      state: EditorState.create({
        doc: content.text,
        extensions: [
          EditorView.cspNonce.of(nonce),
          lineNumbers(),
          foldGutter(),
          lintGutter(),
          history(),
          drawSelection(),
          highlightActiveLine(),
          highlightSelectionMatches(),
          indentUnit.of('  '),
          indentOnInput(),
          bracketMatching(),
          closeBrackets(),
          search({ top: true }),
          StreamLanguage.define(hcl),
          syntaxHighlighting(classHighlighter),
          autocompletion({ override: [complete], filterStrict: true }),
          EditorState.readOnly.of(readOnly),
          EditorView.contentAttributes.of({ 'aria-label': label }),
          EditorView.updateListener.of((update) => {
            if (update.docChanged) calls.current.onChange(update.state.doc.toString());
          }),
          keymap.of([
            {
              key: 'Mod-Enter',
              run: () => {
                calls.current.onRun?.();
                return true;
              },
            },
            ...closeBracketsKeymap,
            ...defaultKeymap,
            ...searchKeymap,
            ...historyKeymap,
            ...foldKeymap,
            ...completionKeymap,
            ...lintKeymap,
            indentWithTab,
          ]),
        ],
      }),
    });
    view.current = made;
    if (!readOnly) void jobNames();
    return () => made.destroy();
  }, []);

  useEffect(() => {
    const now = view.current;
    if (now && now.state.doc.toString() !== content.text) {
      now.dispatch({ changes: { from: 0, to: now.state.doc.length, insert: content.text } });
    }
  }, [content]);

  useEffect(() => {
    const now = view.current;
    if (!now) {
      return;
    }
    const doc = now.state.doc;
    const place = (line: number, column: number) => {
      const row = doc.line(Math.min(Math.max(line, 1), doc.lines));
      return Math.min(row.to, row.from + Math.max(0, column - 1));
    };
    const marks = findings
      .filter((one) => one.line > 0)
      .map((one) => {
        const from = place(one.line, one.column);
        const to = one.endLine ? place(one.endLine, one.endColumn) : doc.lineAt(from).to;
        return { from, to: Math.max(from, to), severity: one.severity, message: one.text };
      });
    now.dispatch(setDiagnostics(now.state, marks));
  }, [findings]);

  useEffect(() => {
    const now = view.current;
    if (now && jump) {
      const row = now.state.doc.line(Math.min(jump.line, now.state.doc.lines));
      now.dispatch({
        selection: { anchor: Math.min(row.to, row.from + Math.max(0, jump.column - 1)) },
        scrollIntoView: true,
      });
      now.focus();
    }
  }, [jump]);

  return <div ref={box} class="editor" />;
}
