// The evaluation list, and the details of one evaluation.
import { useRead } from '../data/read';
import type { Evaluation } from '../data/types';
import { href, namespace, param, setParams } from '../location';
import { short, time } from '../logic/format';
import { isFullId } from '../logic/ids';
import { searchFilter } from '../logic/order';
import { Page, Problem, Section } from '../parts/page';
import { Action, Empty, Id, StatusText, Time } from '../parts/small';
import { Table } from '../parts/table';
import { to } from '../router';
import { EVALUATION_COLUMNS, evaluationStatus } from './shared/evaluations';
import { Filter, filterRows, TruncationNote, usePartialList } from './shared/filter';
import { FindId } from './shared/find_id';

const EVALUATIONS_MAX = 500;

export default function EvaluationsPage() {
  const current = param('currentEval');
  const list = usePartialList<Evaluation>(
    '/v1/evaluations',
    { namespace: namespace.value, reverse: true, per_page: EVALUATIONS_MAX },
    { topics: ['Evaluation'] },
    () => ({
      filter: searchFilter(param('search'), ['ID', 'JobID', 'Status', 'Type', 'TriggeredBy', 'Namespace']),
    }),
  );
  const { data, error } = list;
  const shown = filterRows(data ?? [], (one) => [
    one.ID,
    one.JobID,
    one.Status,
    one.Type,
    one.TriggeredBy,
    one.Namespace,
  ]);
  return (
    <Page title="Evaluations">
      {current &&
        (isFullId(current) ? (
          <Details id={current} />
        ) : (
          <FindId kind="evaluation" beginning={current} target={(one) => to.evaluation(one.ID)} />
        ))}
      {!data ? (
        <Problem error={error} what="evaluations" />
      ) : data.length === 0 && !param('search') ? (
        <Empty title="No evaluations yet" />
      ) : (
        <>
          <Table
            name="evaluations"
            label="Evaluations"
            columns={EVALUATION_COLUMNS}
            rows={shown}
            keyOf={(one) => one.ID}
            linkOf={(one) => to.evaluation(one.ID)}
            sort="-created"
            tools={
              <Filter
                noun="evaluation"
                placeholder="Job, status, trigger"
                shown={shown.length}
                all={data.length}
                more={!!list.response?.next}
              />
            }
          />
          <TruncationNote list={list} noun="evaluation" />
        </>
      )}
    </Page>
  );
}

function Details({ id }: { id: string }) {
  const { data, error } = useRead<Evaluation>(
    `/v1/evaluation/${id}`,
    { related: true },
    { topics: ['Evaluation'], owner: id },
  );
  if (!data) {
    return error?.status === 404 ? (
      <Empty title={`There is no evaluation ${id}`} />
    ) : (
      <Problem error={error} what="this evaluation" />
    );
  }
  const related = (data.RelatedEvals ?? []).filter((one) => one.ID !== data.ID);
  return (
    <Section
      title={`Evaluation ${short(id)}`}
      tools={
        <Action kind="quiet" icon="close" onClick={() => setParams({ currentEval: '' })}>
          Close
        </Action>
      }
    >
      <p class="facts">
        <StatusText status={evaluationStatus(data)} />
        {data.JobID && (
          <span>
            job <a href={href(to.job(data.JobID, data.Namespace))}>{data.JobID}</a>
          </span>
        )}
        <span>triggered by {data.TriggeredBy}</span>
        <span>priority {data.Priority}</span>
        <span>
          created <Time at={time(data.CreateTime)} />
        </span>
        <Id id={data.ID} />
      </p>
      {related.length > 0 && (
        <p class="facts">
          <span>Related:</span>
          {related.map((one) => (
            <span key={one.ID}>
              <a class="mono" href={href(to.evaluation(one.ID))}>
                {short(one.ID)}
              </a>{' '}
              {one.Status}, {one.TriggeredBy}
            </span>
          ))}
        </p>
      )}
    </Section>
  );
}
