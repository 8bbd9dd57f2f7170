// What a launch of a batch job came to, in a word with its reason.
import type { JobRun } from '../../../data/types';
import { plainReason, type Status, type Tone } from '../../../logic/status';

const TONES: Record<string, Tone> = {
  complete: 'good',
  running: 'busy',
  pending: 'wait',
  failed: 'bad',
  lost: 'bad',
  stopped: 'off',
};

export function runStatus(run: JobRun): Status {
  const code = run.ExitCode;
  return {
    word: run.Status,
    tone: TONES[run.Status] ?? 'off',
    reason: plainReason(run.Reason) || (run.Status === 'failed' && code ? `exit code ${code}` : ''),
  };
}
