import { ALLOCATIONS_MAX } from '../../data/jobs';
import { useRead } from '../../data/read';
import type { AllocListStub } from '../../data/types';
import { param, setParams } from '../../location';
import { plural } from '../../logic/format';
import { type ServerColumns, searchFilter, serverOrder } from '../../logic/order';
import { allocStatus } from '../../logic/status';
import { SearchField } from '../../parts/search';
import { Empty } from '../../parts/small';
import { Table } from '../../parts/table';
import { to } from '../../router';
import { TruncationNote } from '../shared/filter';
import { RemovedLogs } from '../shared/retained_logs';
import { allocationColumns } from './allocation_rows';
import type { JobTabProps } from './tab';

const COLUMNS: ServerColumns = {
  status: ['status', false],
  group: ['group', false],
  node: ['node', false],
  version: ['version', true],
  created: ['created', true],
};
const SORT = '-created';

export default function JobAllocations({ job, allocations, allocationsTotal, allocationsKnown }: JobTabProps) {
  const search = param('search').toLowerCase();
  // If only part of the list is loaded, the servers sort and filter it.
  const long = allocationsTotal > allocations.length;
  const part = useRead<AllocListStub[]>(
    long ? `/v1/job/${encodeURIComponent(job.ID)}/allocations` : '',
    {
      namespace: job.Namespace,
      per_page: ALLOCATIONS_MAX,
      filter: searchFilter(search, ['ID', 'Name', 'NodeName', 'ClientStatus']),
      ...serverOrder(param('sort') || SORT, COLUMNS),
    },
    { topics: ['Allocation'], owner: job.ID },
  );
  const fits = allocations.filter((one) => {
    const status = allocStatus(one);
    const text = [one.ID, one.Name, one.NodeName, status.word, status.reason, `version ${one.JobVersion}`].join(' ');
    return text.toLowerCase().includes(search);
  });
  if (!allocationsKnown) {
    return null;
  }
  if (allocations.length === 0) {
    return (
      <>
        <Empty title="This job has no allocations">
          <p>None have been placed yet, or they have been garbage-collected.</p>
        </Empty>
        <RemovedLogs job={job} noun="allocation" open />
      </>
    );
  }
  const rows = long ? (part.data ?? []) : fits;
  const total = long ? (part.response?.total ?? rows.length) : fits.length;
  return (
    <>
      <Table
        name="allocations"
        label="Allocations"
        columns={allocationColumns((job.TaskGroups?.length ?? 0) > 1)}
        rows={rows}
        keyOf={(one) => one.ID}
        linkOf={(one) => to.allocation(one.ID)}
        sort={SORT}
        {...(long ? { onSort: () => undefined, total } : {})}
        tools={
          <>
            <SearchField
              value={param('search')}
              label="Filter allocations"
              placeholder={long ? 'Node, status' : 'Node, status, version 3'}
              onInput={(text) => setParams({ search: text })}
            />
            <span class="dim">{plural(total, 'allocation')}</span>
          </>
        }
      />
      <TruncationNote list={part} noun="allocation" which="first" />
      <RemovedLogs job={job} noun="allocation" />
    </>
  );
}
