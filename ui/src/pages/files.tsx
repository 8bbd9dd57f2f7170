// A file browser for an allocation or task. It follows text files, displays images, and downloads other files.
import { useEffect, useMemo, useState } from 'preact/hooks';
import { open } from '../data/client';
import { FileFeed } from '../data/files';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { Allocation, AllocFileInfo } from '../data/types';
import { href } from '../location';
import { bytes, short, time } from '../logic/format';
import { Icon } from '../parts/icon';
import { LogView } from '../parts/log_view';
import { notify } from '../parts/notice';
import { Page, Problem } from '../parts/page';
import { saveAs } from '../parts/save';
import { Action, Empty, MissingCapability, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { type Place, to } from '../router';
import './files.css';

/** The types displayed as images. SVG is a document format, so it is shown as text. */
const PICTURES = ['image/png', 'image/jpeg', 'image/gif', 'image/webp', 'image/avif'];
const PICTURE_MAX = 30 * 1024 * 1024;
const SAVE_MAX = 256 * 1024 * 1024;
const STAT_MS = 5000;
const SNIFF_BYTES = 4096;

export default function FilesPage({ place }: { place: Place }) {
  const { id, tab: task, item: path } = place;
  const { permissions, unknown, missingCapability } = usePermissions();
  const { data: alloc, error } = useRead<Allocation>(`/v1/allocation/${id}`, {}, { topics: ['Allocation'], owner: id });
  const full = [task, path].filter(Boolean).join('/');
  const denied = alloc ? missingCapability('read-fs', alloc.Namespace) : '';
  const ask = alloc && (permissions || unknown) && !denied;
  const [replacedAt, setReplacedAt] = useState(Date.now);
  const stat = useRead<AllocFileInfo>(
    ask ? `/v1/client/fs/stat/${id}` : '',
    { path: full || '/' },
    { every: STAT_MS, reset: true, since: replacedAt },
  );
  const problem = stat.error ?? (alloc ? undefined : error);
  const parts = path.split('/').filter(Boolean);
  const crumbs = [
    { text: task || 'All files', target: to.files(id, task) },
    ...parts.map((text, at) => ({ text, target: to.files(id, task, parts.slice(0, at + 1).join('/')) })),
  ];
  const file = stat.data && !stat.data.IsDir ? stat.data : undefined;
  return (
    <Page
      title={parts.at(-1) ?? 'Files'}
      below={
        <>
          {alloc && (
            <span>
              of <a href={href(task ? to.task(id, task) : to.allocation(id))}>{task || alloc.Name}</a>, job{' '}
              <a href={href(to.job(alloc.JobID, alloc.Namespace))}>{alloc.JobID}</a>
            </span>
          )}
          {file && (
            <span>
              {bytes(file.Size)}, changed <Time at={time(file.ModTime)} />
            </span>
          )}
        </>
      }
      actions={file && <Save alloc={id} path={full} file={file} />}
    >
      <nav class="crumbs" aria-label="Directories">
        {crumbs.map((one, at) => (
          <span key={one.target}>
            {at > 0 && <span class="dim"> / </span>}
            {at < crumbs.length - 1 ? <a href={href(one.target)}>{one.text}</a> : <b>{one.text}</b>}
          </span>
        ))}
      </nav>
      {denied ? (
        <MissingCapability capability={denied} what="files" />
      ) : problem?.status === 404 ? (
        <Empty title="File not found">
          <p>The file does not exist, or the allocation's directory was garbage-collected.</p>
        </Empty>
      ) : stat.error?.status === 403 && permissions ? (
        // The token can read files, so this path is prohibited for every token.
        <p class="problem" role="alert">
          {stat.error.message}
        </p>
      ) : (
        <Problem error={problem} what="these files" />
      )}
      {stat.data?.IsDir && <DirectoryListing key={full} alloc={id} task={task} path={path} />}
      {file && (
        <Content key={replacedAt} alloc={id} path={full} file={file} replaced={() => setReplacedAt(Date.now())} />
      )}
    </Page>
  );
}

function DirectoryListing({ alloc, task, path }: { alloc: string; task: string; path: string }) {
  const full = [task, path].filter(Boolean).join('/');
  const { data, error } = useRead<AllocFileInfo[]>(`/v1/client/fs/ls/${alloc}`, { path: full || '/' }, { every: 5000 });
  const linkOf = (one: AllocFileInfo) => to.files(alloc, task, [path, one.Name].filter(Boolean).join('/'));
  const columns: Column<AllocFileInfo>[] = [
    {
      id: 'name',
      title: 'Name',
      width: '55%',
      // Directories sort before files.
      sort: (one) => `${one.IsDir ? 0 : 1}${one.Name}`,
      cell: (one) => (
        <a class="file-name" href={href(linkOf(one))}>
          <Icon name={one.IsDir ? 'folder' : 'file'} />
          {one.Name}
          {!full && one.IsDir && (
            <span class="dim">
              {one.Name === 'alloc' ? 'shared by all tasks; contains their logs' : `directory of task ${one.Name}`}
            </span>
          )}
        </a>
      ),
    },
    {
      id: 'size',
      title: 'Size',
      sort: (one) => (one.IsDir ? -1 : one.Size),
      cell: (one) => (one.IsDir ? '' : bytes(one.Size)),
    },
    { id: 'mode', title: 'Mode', cell: (one) => <code>{one.FileMode}</code>, wideOnly: true },
    {
      id: 'changed',
      title: 'Changed',
      align: 'right',
      sort: (one) => time(one.ModTime),
      descending: true,
      cell: (one) => <Time at={time(one.ModTime)} />,
    },
  ];
  if (error && !data) {
    return <Problem error={error} what="this directory" />;
  }
  if (data?.length === 0) {
    return <Empty title="This directory is empty" />;
  }
  return data ? (
    <Table
      name="files"
      label="Files"
      plain
      columns={columns}
      rows={data}
      keyOf={(one) => one.Name}
      linkOf={linkOf}
      sort="name"
    />
  ) : null;
}

type Kind = 'text' | 'picture' | 'other';

interface ContentProps {
  alloc: string;
  path: string;
  file: AllocFileInfo;
  /** Reads the file anew. */
  replaced: () => void;
}

function Content({ alloc, path, file, replaced }: ContentProps) {
  const type = file.ContentType?.split(';')[0] ?? '';
  const [kind, setKind] = useState<Kind | undefined>(
    PICTURES.includes(type) && file.Size <= PICTURE_MAX ? 'picture' : undefined,
  );
  // Detect the type from the first bytes, which is more reliable than the name.
  useEffect(() => {
    if (kind) {
      return;
    }
    const stop = new AbortController();
    open(`/v1/client/fs/readat/${alloc}`, {
      query: { path, offset: 0, limit: Math.max(1, Math.min(SNIFF_BYTES, file.Size)) },
      signal: stop.signal,
    }).then(
      async (response) => setKind(new Uint8Array(await response.arrayBuffer()).includes(0) ? 'other' : 'text'),
      () => setKind('text'),
    );
    return () => stop.abort();
  }, [alloc, path, file, kind]);
  if (kind === 'picture') {
    return <Picture key={file.ModTime} alloc={alloc} path={path} type={type} />;
  }
  if (kind === 'other') {
    return (
      <Empty title="This is not a text file">
        <p>{bytes(file.Size)} of binary data. Use Save to download it.</p>
      </Empty>
    );
  }
  return kind ? <Text alloc={alloc} path={path} file={file} replaced={replaced} /> : null;
}

function Text({ alloc, path, file: { Size: size }, replaced }: ContentProps) {
  // biome-ignore lint/correctness/useExhaustiveDependencies: only the initial `size` matters
  const feed = useMemo(() => new FileFeed(alloc, path, size, replaced), [alloc, path]);
  useEffect(() => () => feed.stop(), [feed]);
  const earlier = useMemo(() => (everything: boolean, search?: RegExp) => feed.earlier(everything, search), [feed]);
  return (
    <LogView
      store={feed.store}
      names={[]}
      errors={NONE}
      earlier={earlier}
      missing={feed.error.value}
      empty={size === 0 ? 'The file is empty.' : ''}
      plain
    />
  );
}
const NONE = new Set<number>();

function Picture({ alloc, path, type }: { alloc: string; path: string; type: string }) {
  const [address, setAddress] = useState('');
  useEffect(() => {
    let made = '';
    void open(`/v1/client/fs/cat/${alloc}`, { query: { path } })
      .then((response) => response.arrayBuffer())
      .then((data) => {
        made = URL.createObjectURL(new Blob([data], { type }));
        setAddress(made);
      });
    return () => URL.revokeObjectURL(made);
  }, [alloc, path, type]);
  return address ? <img class="picture" src={address} alt={path} /> : null;
}

function Save({ alloc, path, file }: { alloc: string; path: string; file: AllocFileInfo }) {
  const save = async () => {
    if (file.Size > SAVE_MAX) {
      notify({
        tone: 'wait',
        text: `This file (${bytes(file.Size)}) is too large to download in the browser. Run: nomad-lite alloc fs ${short(alloc)} ${path} > ${file.Name}`,
      });
      return;
    }
    const updateNotice = notify({ tone: 'busy', text: `Downloading ${bytes(file.Size)}` });
    try {
      const response = await open(`/v1/client/fs/cat/${alloc}`, { query: { path } });
      saveAs(file.Name, new Blob([await response.arrayBuffer()], { type: 'application/octet-stream' }));
      updateNotice({ tone: 'good', text: `${file.Name} was saved` });
    } catch (error) {
      updateNotice({ tone: 'bad', text: (error as Error).message });
    }
  };
  return (
    <Action icon="download" onClick={() => save()}>
      Save
    </Action>
  );
}
