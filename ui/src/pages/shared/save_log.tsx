// Downloads logs as one file, with a header for each stream if there are several.
import { describeUnread, type LogRequest, readFrames } from '../../data/logs';
import { short } from '../../logic/format';
import { fromBase64 } from '../../logic/logs/log_lines';
import { notify } from '../../parts/notice';
import { saveAs } from '../../parts/save';
import { Action } from '../../parts/small';

/** Browsers hold a download in memory until it is complete. */
const SAVE_MAX = 256 * 1024 * 1024;

interface SaveLogProps {
  /** The file name without its extension. */
  name: string;
  request: LogRequest;
  /** Returns the name of an allocation's task in the headers, or "" to leave it out. */
  nameOf?: (alloc: string, task: string) => string;
  /** The CLI command to suggest if the log is too large for a browser. */
  command: string;
}

export function SaveLog({ name, request, nameOf = short, command }: SaveLogProps) {
  const save = async () => {
    const updateNotice = notify({ tone: 'busy', text: 'Downloading the log' });
    const stop = new AbortController();
    const streams = new Map<string, { header: string; parts: BlobPart[] }>();
    const unread = new Map<string, string>();
    let size = 0;
    try {
      for await (const frames of await readFrames(request, { origin: 'start' }, stop.signal)) {
        for (const { AllocID = '', Task = '', Type, Data, Error: problem, StreamLimit } of frames) {
          if (StreamLimit || size > SAVE_MAX) throw new Error(`This log is too large for a browser. Run: ${command}`);
          if (!nameOf(AllocID, Task)) continue;
          if (problem) unread.set(AllocID, problem);
          if (!Data) continue;
          const key = `${AllocID} ${Task} ${Type}`;
          // This is the header format of `tail`.
          const stream = streams.get(key) ?? {
            header: `==> ${nameOf(AllocID, Task)} ${Task} ${Type} <==\n`,
            parts: [],
          };
          streams.set(key, stream);
          stream.parts.push(fromBase64(Data) as BlobPart);
          size += (Data.length * 3) / 4;
        }
      }
    } finally {
      stop.abort();
      updateNotice();
    }
    const all = [...streams.values()].sort((a, b) => a.header.localeCompare(b.header, undefined, { numeric: true }));
    const parts = all.flatMap(({ header, parts }) =>
      all.length > 1 || !request.alloc ? [header, ...parts, '\n'] : parts,
    );
    const file = `${name.replaceAll('/', '-')}${request.type && `.${request.type}`}.log`;
    if (size > 0) saveAs(file, new Blob(parts, { type: 'text/plain' }));
    const text = `${size > 0 ? `${file} was saved` : 'The log is empty'}. ${describeUnread(unread)}`;
    notify({ tone: unread.size > 0 ? 'bad' : 'good', text });
  };
  return (
    <Action kind="quiet" icon="download" onClick={save}>
      Save
    </Action>
  );
}
