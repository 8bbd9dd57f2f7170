// Job files that tests run.

interface Parts {
  type?: string;
  count?: number;
  /** The task's shell script. */
  script: string;
  /** Extra HCL for the job, the group and the task. */
  job?: string;
  group?: string;
  task?: string;
  memory?: number;
}

export function shellJob(
  name: string,
  { type = 'service', count = 1, script, job = '', group = '', task = '', memory = 32 }: Parts,
): string {
  return `# A job of the tests: ${name}
job ${JSON.stringify(name)} {
  type = "${type}"
  ${job}
  group "main" {
    count = ${count}
    ${group}
    task "app" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", ${JSON.stringify(script).replaceAll('${', '$${')}]
      }
      ${task}
      resources {
        cpu    = 20
        memory = ${memory}
      }
    }
  }
}
`;
}

/** Group settings that disable restarts and rescheduling. */
export const ONCE =
  'restart {\n attempts = 0\n mode = "fail"\n }\n reschedule {\n attempts = 0\n unlimited = false\n }';

/** Returns the HCL for one step of a workflow. */
export function step(name: string, script: string, more = ''): string {
  return `group "${name}" {
    ${more}
    ${ONCE}
    task "${name}" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-ec", ${JSON.stringify(script)}]
      }
      resources {
        cpu    = 20
        memory = 32
      }
    }
  }`;
}

/** Keeps a terminal's shell from running the profile of the machine's user, which may be slow. */
export const NO_PROFILE = 'env {\n HOME = "/"\n }';

export const SLEEPS = 'echo ready; exec sleep 1000';

export const CRASHES = shellJob('crash', {
  script: 'echo reading settings; echo "fatal: cannot open shop.conf" >&2; exit 3',
  group: 'restart {\n attempts = 0\n mode = "fail"\n }\n reschedule {\n attempts = 0\n unlimited = false\n }',
});

/** A job whose task crashes and restarts indefinitely. */
export const RESTARTS = shellJob('restless', {
  script: 'cd $NOMAD_TASK_DIR; echo >> tries; echo "fatal: no such host at try $(wc -l < tries)" >&2; exit 4',
  group: 'restart {\n attempts = 1000\n delay = "1s"\n interval = "24h"\n mode = "delay"\n }',
});

export const TOO_LARGE = shellJob('huge', { script: 'true', memory: 10_000_000 });
