// Parses, plans and registers job files.
import { parseDiagnostics } from '../logic/editing/findings';
import { EDIT_MARK } from '../logic/editing/variable_values';
import { ApiError, api } from './client';
import type { Job, JobPlanResponse, JobSubmission, SpecFinding } from './types';

export interface Source {
  text: string;
  /** HCL variable values, in the format of a variables file. */
  variables: string;
}

export interface Parsed {
  job: Job | undefined;
  findings: SpecFinding[];
}

export const isJson = (text: string): boolean => text.trimStart().startsWith('{');

/** Parses a job file. `namespace` is used only for authorization; the file sets the job's namespace. */
export async function parseJob(
  { text, variables }: Source,
  signal: AbortSignal,
  namespace = 'default',
): Promise<Parsed> {
  if (isJson(text)) {
    try {
      const value = JSON.parse(text) as { Job?: Job } & Job;
      return { job: value.Job ?? value, findings: [] };
    } catch (error) {
      return { job: undefined, findings: parseDiagnostics((error as Error).message) };
    }
  }
  try {
    const { body } = await api<{ Job: Job | null; Findings: SpecFinding[] | null }>('/v1/jobs/parse', {
      signal,
      query: { namespace, diagnostics: true },
      body: { JobHCL: text, Variables: variables, Canonicalize: true },
    });
    return { job: body.Job ?? undefined, findings: body.Findings ?? [] };
  } catch (error) {
    if (error instanceof ApiError && (error.status === 400 || error.status === 500)) {
      return { job: undefined, findings: parseDiagnostics(error.message) };
    }
    throw error;
  }
}

/** What a batch job keeps if it is registered with `Resume`. */
export interface Resume {
  Steps: string[];
  KeptSteps: string[];
  Items: number;
  SucceededItems: number;
  KeptItems: number;
}

/** `Resume` is absent if no result is at stake. */
export type JobPlan = JobPlanResponse & { Resume?: Resume };

/** Returns true if resuming keeps some results, and leaves something to run. */
export const canResume = (plan: Resume | undefined): plan is Resume =>
  !!plan && plan.KeptItems + plan.KeptSteps.length > 0 && plan.Steps.length > 0 && plan.KeptItems !== plan.Items;

export async function planJob(job: Job): Promise<JobPlan> {
  const { body } = await api<JobPlan>(`/v1/job/${encodeURIComponent(job.ID)}/plan`, {
    query: { namespace: job.Namespace || 'default' },
    body: { Job: job, Diff: true, Resume: true },
  });
  return body;
}

export const submissionOf = ({ text, variables }: Source, isEdit: boolean): Partial<JobSubmission> => ({
  Source: text,
  Format: isJson(text) ? 'json' : 'hcl2',
  Variables: (isEdit ? EDIT_MARK : '') + variables,
});
