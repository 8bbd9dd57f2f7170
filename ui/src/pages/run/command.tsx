// Runs a single command without a job file, for at most 30 seconds.
import { useState } from 'preact/hooks';
import { write } from '../../data/client';
import { go } from '../../location';
import { Form } from '../../parts/field';
import { Action } from '../../parts/small';
import { to } from '../../router';

interface Submitted {
  success: boolean;
  job_id: string | null;
  error: string | null;
}

export function Command() {
  const [text, setText] = useState('');
  const run = async () => {
    const { body } = await write<Submitted>('/api/jobs', { body: { command: text } }).catch((reason: Error) => {
      throw reason.message.startsWith('{') ? new Error((JSON.parse(reason.message) as Submitted).error ?? '') : reason;
    });
    if (!body.job_id) throw new Error(body.error ?? 'the command was rejected');
    go(to.job(body.job_id, 'default'));
  };
  return (
    <Form class="command" onSubmit={run}>
      <label class="field">
        <span>Command</span>
        <input
          class="input mono"
          required
          maxLength={1024}
          placeholder="df -h"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <div class="row">
        <Action type="submit" kind="main" icon="play">
          Run
        </Action>
        <span class="dim">runs once on any node, for at most 30 seconds</span>
      </div>
    </Form>
  );
}
