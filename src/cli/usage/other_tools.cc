#include "cli/usage/other_tools.h"

#include "base/strings.h"

#include <algorithm>
#include <array>

namespace nl::cli {
namespace {

// The advice for a flag follows its name, so it starts in lower case.
constexpr auto kOtherToolWords = std::to_array<OtherToolWord>({
    // Commands for applications: starting and updating.
    {"",
     "up|create|launch|redeploy|apply|replace|stack deploy|app boot|accessory boot|watch|"
     "publish|setup",
     "To build and start the project, or to apply changes: nomad-lite deploy"},
    {"",
     "build|push|builder|builds|buildx",
     "`deploy` builds and uploads the images, and then starts them: nomad-lite deploy"},
    {"",
     "pull",
     "The nodes pull missing images during: nomad-lite deploy\n"
     "To pull a tag again, give the service `pull_policy: always` first."},
    {"",
     "update|edit|patch|set|set image|label|annotate|image update|scale vm|scale memory",
     "Edit the project's files, and apply the changes with: nomad-lite deploy"},
    {"",
     "config|convert|config show|config view|config display|config save|kustomize",
     "To print the job file that the project becomes: nomad-lite deploy -output\n"
     "To print the job that runs: nomad-lite job inspect -hcl {job}"},
    {"", "diff", "To see what a job file would change: nomad-lite job plan FILE"},
    {"",
     "scale|scale count|service scale",
     "To change the number of instances: nomad-lite job scale {job} {service} {count}"},
    {"",
     "autoscale",
     "A group's `scaling` block does that. To read about it: nomad-lite job help scaling"},
    {"",
     "reboot|reload|recreate|rollout restart",
     "To restart the project, or one service: nomad-lite restart [SERVICE]"},
    {"", "undo|revert|rollout undo", "To return to the last healthy version: nomad-lite rollback"},
    {"",
     "releases|history|versions|audit|rollout history",
     "To list the versions: nomad-lite job history {job}"},
    {"",
     "rollout|rollout status|rollout pause|rollout resume",
     "To see a job's rollout: nomad-lite job status {job}\n"
     "To pause or resume it: nomad-lite deployment pause ID, nomad-lite deployment resume ID"},
    {"",
     "live|app maintenance|app live",
     "To close a site, and to open it again: nomad-lite maintenance on, nomad-lite maintenance off"
    },

    // Stopping and removing.
    {"",
     "kill|cancel|terminate|abort|halt",
     "To stop a whole job: nomad-lite job stop {id}\n"
     "To stop one service of a project: nomad-lite job scale {job} SERVICE 0\n"
     "To send a signal: nomad-lite alloc signal -s SIGNAL ALLOCATION"},
    {"",
     "rm|remove|delete|destroy|undeploy|teardown|purge",
     "To stop a project: nomad-lite down, with -volumes to delete its data too\n"
     "To stop any job and remove its record: nomad-lite job stop -purge {id}"},
    {"",
     "pause|suspend|stash",
     "To pause a submitted array: nomad-lite job pause {id}\n"
     "To suspend a schedule: nomad-lite job periodic suspend {id}\n"
     "To stop one service: nomad-lite job scale {job} SERVICE 0"},
    {"",
     "unpause|enqueue",
     "To continue a paused array: nomad-lite job pause -end {id}\n"
     "To start one service again: nomad-lite job scale {job} SERVICE 1"},
    {"",
     "prune|clean|cleanup|reset|rmi|system prune|image prune|image rm|container prune",
     "To remove the records of finished jobs now: nomad-lite system gc\n"
     "The nodes remove unused images by themselves."},
    {"",
     "volume prune",
     "To delete a project's volumes: nomad-lite down -volumes\n"
     "To delete one volume: nomad-lite volume delete NAME"},

    // Inspecting.
    {"",
     "ls|list|apps|apps list|jobs|projects|job ls",
     "To list the jobs: nomad-lite status\n"
     "To list the services: nomad-lite ps -all"},
    {"",
     "get|get pods|get pod|get po|get deployments|get deploy|get services|get svc|get all|"
     "pods|details|containers|services|checks|health|machine list|machines|scale show|"
     "service ls|service ps",
     "To list the services with their health: nomad-lite ps"},
    {"", "images|image|image ls|image show", "To see each service's image: nomad-lite ps"},
    {"",
     "port|ports|url|open|ips|expose|proxy",
     "To see each service's URL: nomad-lite ps\n"
     "To reach a private port: nomad-lite port-forward SERVICE PORT\n"
     "To see the address and port of each instance: nomad-lite service list, nomad-lite service "
     "info NAME"},
    {"",
     "describe|show|info|events|get events|get jobs|get job",
     "For a job's state and its latest problem: nomad-lite job status {id}\n"
     "For an instance's events: nomad-lite alloc status ALLOCATION"},
    {"", "stats|usage|system df", "For a live view of resource usage and problems: nomad-lite top"},
    {"", "dashboard|dash|web", "To open the web interface: nomad-lite ui"},
    {"",
     "log|output|cat|results|service logs",
     "To show the output of a service or a job: nomad-lite logs {name}"},
    {"",
     "follow|tail|attach|sattach",
     "To follow the output of a service or a job: nomad-lite logs -f {name}"},

    // Working inside a service.
    {"",
     "shell|sh|bash|ssh|ssh console|console|enter",
     "For a shell in a service: nomad-lite exec {service}\n"
     "For a shell with cores and GPUs from the queue: nomad-lite job shell"},
    {"",
     "copy|sftp|ssh sftp|scp",
     "To copy a file out: nomad-lite cp SERVICE:PATH FILE\n"
     "To copy a file in: nomad-lite cp FILE SERVICE:PATH"},
    {"",
     "run-once|one-off|migrate|app exec|machine run",
     "To run a command in a new instance: nomad-lite job run-once -task SERVICE {job} COMMAND\n"
     "To run it in a running instance: nomad-lite exec SERVICE COMMAND"},

    // Secrets, data and host names.
    {"",
     "secrets|secret|env|envify|configmap|get secrets|get secret|get configmap|"
     "create secret|create configmap|config set|config get|config env",
     "To set a value: nomad-lite var set nomad/jobs/{job} NAME=VALUE\n"
     "To show the values: nomad-lite var get nomad/jobs/{job}\n"
     "To remove one: nomad-lite var unset nomad/jobs/{job} NAME"},
    {"",
     "volumes|get pvc|get pv|volume ls|volume list|volume inspect",
     "To list the volumes, or to show one: nomad-lite volume status [NAME]"},
    {"",
     "backup|backups|snapshot|snapshots|dump",
     "To back up a volume: nomad-lite volume backup NAME\n"
     "To back up the cluster: nomad-lite cluster backup"},
    {"", "restore", "To restore a volume from its backup: nomad-lite volume restore -replace NAME"},
    {"",
     "postgres|pg|mpg|redis|accessory",
     "To add a database to an application: nomad-lite deploy -with postgres, or -with redis"},
    {"",
     "certs|certificate|domains|get ingress",
     "To give the project a host name: nomad-lite deploy -host NAME\n"
     "To see the certificates: nomad-lite operator publishing status"},
    {"",
     "networks|network ls|network inspect|wireguard|dig",
     "Services reach each other by name. To see the private network: nomad-lite network status"},

    // Machines and access.
    {"",
     "nodes|get nodes|get node|describe node|regions|platform",
     "To list the nodes, or to show one: nomad-lite node status [NODE]"},
    {"",
     "cluster-info|swarm",
     "To list the servers and nodes: nomad-lite cluster status\n"
     "To add a machine: nomad-lite cluster invite"},
    {"", "cordon|taint", "To keep new work off a node: nomad-lite node eligibility -disable NODE"},
    {"", "uncordon", "To let a node take work again: nomad-lite node eligibility -enable NODE"},
    {"", "drain", "To move all work off a node: nomad-lite node drain -enable NODE"},
    {"", "server bootstrap|daemon|pueued", "To set this machine up: sudo nomad-lite install"},
    {"",
     "upgrade",
     "To upgrade every machine: nomad-lite cluster upgrade\n"
     "To update an application: nomad-lite deploy"},
    {"",
     "auth|auth login|context|config use-context|tokens|orgs",
     "To log in to a cluster: nomad-lite login INVITATION\n"
     "To give a user access: nomad-lite user invite NAME"},
    {"", "whoami|auth whoami", "To show your token: nomad-lite acl token self"},
    {"",
     "help|docs|man|options",
     "To list all commands: nomad-lite -help\n"
     "The everyday ones are explained in docs/guides/everyday-commands.md."},

    // Commands for scripts.
    {"",
     "parallel|xargs|each|map|array|batch|sem",
     "To run a command for each file: nomad-lite submit -here -wait -each 'data/*.csv' -- COMMAND "
     "{}\n"
     "For each line of standard input, use -each-line - instead. -max-parallel N limits the items."
    },
    {"",
     "add|qsub|bsub|create job",
     "To queue a command that runs as you, in this directory: nomad-lite submit -here -- {command}"
    },
    {"", "wait|join", "To wait for batch jobs and get their exit code: nomad-lite job wait {id}"},
    {"",
     "retry|rerun|resume|requeue|resubmit",
     "To run the items that did not succeed: nomad-lite submit -wait -resume {id}"},
    {"",
     "joblog|failed|progress",
     "To see a job's items: nomad-lite job status {id}\n"
     "To read the output of those that failed: nomad-lite logs -failed {id}"},
    {"",
     "group|switch|sprio|sshare|qstat|queue status|queue ls|queue list",
     "To see the waiting jobs in their order: nomad-lite queue jobs"},
    {"",
     "sbatch|srun|squeue|sacct|scancel|sinfo|scontrol|salloc|seff",
     "Slurm's commands follow the word slurm: nomad-lite slurm {word}\n"
     "The native ones are submit, queue jobs, job runs, job stop and node status."},
    {"", "sstat|sreport", "To see what jobs have used: nomad-lite job runs -usage"},
    {"",
     "cron|crontab|scrontab|schedule|create cronjob|get cronjobs",
     "To run a project on a schedule: nomad-lite deploy -schedule '30 3 * * *'"},

    // Our commands that other tools have with other arguments.
    {"job run",
     "ARGUMENTS|rm|no-deps|service-ports|entrypoint|T|i|t|it|interactive|tty|e|env|u|user|w|"
     "workdir|image|name|p|publish|v|volume|restart|d",
     "`run` takes a job file. For a command in a new instance of a service:\n"
     "    nomad-lite job run-once -task SERVICE {job} COMMAND\n"
     "To run an image: nomad-lite deploy -image IMAGE. To run a script: nomad-lite submit -here -- "
     "COMMAND"},
    {"job stop",
     "ARGUMENTS|a|all|t|timeout|time",
     "To stop this directory's project: nomad-lite down\n"
     "To stop one service: nomad-lite job scale {job} SERVICE 0"},
    {"job start",
     "ARGUMENTS|a|all",
     "To start this directory's project: nomad-lite job start {job}, or nomad-lite deploy"},
    {"job scale", "ARGUMENTS|replicas", "For example: nomad-lite job scale {job} SERVICE 3"},
    {"job restart|job logs|job rollback",
     "ARGUMENTS",
     "The short commands restart, logs and rollback take services, and default to this directory's "
     "job."},
    {"top|status",
     "ARGUMENTS",
     "To list the services: nomad-lite ps. To list one's processes: nomad-lite exec SERVICE ps"},
    {"deploy",
     "ARGUMENTS|no-deps",
     "`deploy` takes the whole project, and updates the services that have changed: nomad-lite "
     "deploy"},

    // Flags of the commands for applications.
    {"deploy",
     "d|wait|wait-timeout|build|remove-orphans|no-recreate|now|remote-only|local-only|y|yes",
     "leave it out. `deploy` builds what has changed, removes old services, and returns once the "
     "new version is healthy. Use -detach not to wait."},
    {"deploy",
     "pull|no-cache",
     "give the service `pull_policy: always`, or pull or build the image yourself, and run: "
     "nomad-lite deploy"},
    {"deploy",
     "force-recreate|force|always-recreate-deps",
     "to replace the instances without a change: nomad-lite restart -reschedule"},
    {"deploy", "scale|replicas", "use nomad-lite job scale {job} SERVICE COUNT"},
    {"deploy", "p|project-name|a|app", "use -name NAME"},
    {"deploy", "e|env", "use -env-file FILE, or nomad-lite var set nomad/jobs/{job} NAME=VALUE"},
    {"deploy", "dry-run|build-only", "use -output to print the job file without deploying it"},
    {"deploy", "skip-push", "use -no-build"},
    {"logs|alloc logs|job logs", "follow", "use -f"},
    {"logs|alloc logs|job logs", "tail|lines|l", "use -n LINES"},
    {"logs|job logs", "t", "use -timestamps"},
    {"logs|job logs", "s|since-time|until", "use -since TIME, which sets only the start"},
    {"logs|job logs",
     "no-log-prefix|k|keep-order",
     "use -raw for a submitted job, or `alloc logs` for one instance"},
    {"logs|job logs", "g|grep", "pipe the output: nomad-lite logs SERVICE | grep TEXT"},
    {"logs|job logs",
     "p|previous|all-containers|full|no-tail|details|prefix|index|tag",
     "leave it out. All instances are shown, including earlier ones, and each line names its "
     "source."},
    {"exec|alloc exec", "no-TTY|no-tty", "use nomad-lite exec -T SERVICE COMMAND"},
    {"exec|alloc exec",
     "interactive|stdin|tty|reuse|pty",
     "leave it out. Input is passed on, and a terminal is used if you have one."},
    {"exec|alloc exec",
     "u|user|privileged",
     "the command runs as the service's user. If that is root: nomad-lite exec SERVICE su USER -c "
     "COMMAND"},
    {"exec|alloc exec", "w|workdir", "use nomad-lite exec SERVICE sh -c 'cd DIRECTORY && COMMAND'"},
    {"exec|alloc exec", "env", "use nomad-lite exec SERVICE env NAME=VALUE COMMAND"},
    {"exec|alloc exec",
     "d|detach|detach-keys",
     "use your shell's &, or nomad-lite job run-once {job} COMMAND"},
    {"exec|alloc exec",
     "index|c|container|machine",
     "use -task TASK, or an allocation's ID from: nomad-lite job allocs {job}"},
    {"ps",
     "a|A|all-namespaces",
     "stopped services are always listed. For those of all jobs: nomad-lite ps -all"},
    {"ps", "q|quiet|services", "use nomad-lite ps -t '{{range .}}{{println .Service}}{{end}}'"},
    {"ps",
     "filter|status|l|selector",
     "name the services, or filter the output of: nomad-lite ps -json"},
    {"ps|status", "w|watch", "for a live view: nomad-lite top"},
    {"ps", "no-trunc", "use -verbose"},
    {"status", "json|j|format|o|output", "use nomad-lite job status -json, or nomad-lite ps -json"},
    {"down", "v|volume", "use nomad-lite down -volumes"},
    {"down",
     "remove-orphans|rmi",
     "leave it out. `down` stops every service, and the nodes remove unused images by themselves."},
    {"down|restart",
     "t|timeout|time",
     "set the service's stop_grace_period, or its task's kill_timeout, instead"},
    {"restart", "no-deps", "leave it out. Only the services that you name are restarted."},
    {"restart",
     "all-failed|failed|in-place",
     "to run the items that did not succeed: nomad-lite submit -resume ID"},
    {"rollback",
     "to-revision|version",
     "give the version as an argument: nomad-lite rollback VERSION"},
    {"ps|exec|restart|rollback|down", "p", "give the job's name as the first argument"},
    {"logs|exec|restart|rollback|down", "a", "give the job's name as the first argument"},
    {"ps|logs|exec|restart|rollback|down",
     "project-name|app|project-directory",
     "give the job's name as the first argument"},
    {"ps|exec|restart|rollback|down",
     "f|env-file|profile",
     "name the stack that you mean, with -environment NAME or with its job's name as the first "
     "argument. Only `deploy` reads the Compose files."},

    // Flags of GNU parallel, pueue, Slurm and `docker run`.
    {"job submit",
     ":::|::::",
     "use -each 'PATTERN', -each-value a -each-value b, or -here -each-line FILE, before the "
     "command"},
    {"job submit", "j|jobs|P|max-procs|parallel", "use -max-parallel N"},
    {"job submit",
     "a|arg-file|array",
     "use -here -each-line FILE, as in: seq 10 | nomad-lite submit -here -each-line - -- COMMAND {}"
    },
    {"job submit",
     "k|keep-order|group|tag|tagstring|line-buffer|lb|ungroup|u",
     "`logs ID` labels each line, and `logs -raw ID` prints the plain output in the order of the "
     "inputs"},
    {"job submit", "bar|eta|progress|fg|W|follow|f", "use -wait, which shows the progress"},
    {"job submit",
     "joblog|jl",
     "leave it out. Every item's result is recorded, and `job items ID` shows it."},
    {"job submit", "resume-failed|retry-failed|requeue", "use nomad-lite submit -resume ID"},
    {"job submit", "retry", "use -retries N"},
    {"job submit", "timeout|t|time-limit", "use -time DURATION, such as -time 30m"},
    {"job submit",
     "halt|halt-on-error|fail-fast",
     "use -max-failures N, which starts no more items after N failures"},
    {"job submit", "dryrun|test-only", "use -dry-run"},
    {"job submit", "results|res|files|o|output", "use -here -stdout 'out/{/.}.txt'"},
    {"job submit",
     "e|error",
     "use -here -stderr FILE for standard error, or -env NAME=VALUE for a variable"},
    {"job submit",
     "colsep|C|csv|header|link|xapply",
     "use -here -each-row FILE, with a header in the file and {1} or {NAME} in the command"},
    {"job submit",
     "n|N|max-args|max-replace-args|L|max-lines|X|xargs|pipe|pipepart|pipe-part|block",
     "each item gets one input. Group the inputs into files with `split`, and use -each 'PATTERN'."
    },
    {"job submit",
     "I|i|replace|plus",
     "{} always stands for the input. With -here, {.}, {/} and {/.} work too."},
    {"job submit",
     "0|null|delimiter",
     "use -here -each-line FILE with one input on each line, or -each 'PATTERN'"},
    {"job submit",
     "S|sshlogin|sshloginfile|slf|nodelist|w|p|partition|nodes",
     "the scheduler chooses the nodes. Use -here -node NAME for one that shares this directory, or "
     "else -upload ."},
    {"job submit",
     "transfer|transferfile|tf|trc|basefile|bf|return|cleanup",
     "use -upload DIRECTORY and -collect 'PATTERN'"},
    {"job submit", "mem|m|memfree|memsuspend|mem-per-cpu", "use -memory SIZE, such as -memory 4G"},
    {"job submit", "c|cores|cpus-per-task|ntasks|load|nice", "use -cpus N"},
    {"job submit", "G|gres|gpus-per-task|gpus-per-node", "use -gpus N"},
    {"job submit",
     "d|dependency|depends-on",
     "use -after ID, or -after-any ID. Without -wait, the command returns at once."},
    {"job submit",
     "wd|workdir|working-directory|chdir|D|export|v|volume",
     "use -here to run in this directory with your environment"},
    {"job submit", "J|job-name|l|label", "use -name NAME"},
    {"job submit",
     "delay|begin|shuf|priority|immediate|stashed|g",
     "jobs start when there is room, in the order that `queue jobs` shows. -max-parallel N and "
     "-after ID hold items back."},
    {"job submit",
     "wrap|q|quote|will-cite|no-notice|r|no-run-if-empty|bg|detach|rm|parsable|"
     "print-task-id",
     "leave it out: nomad-lite submit -- COMMAND prints the job's ID and returns"},
    {"job submit", "pty|it|tty|interactive", "use nomad-lite job shell"},

    // Flags that many tools have.
    {"*", "y|assume-yes|confirmed", "use -yes, where the command asks a question"},
    {"*", "format|o|output", "use -json, or -t TEMPLATE, where the command has them"},
    {"*", "A|all-namespaces", "use -namespace '*'"},
    {"*", "H|host|context|kubeconfig|server", "to choose the cluster, use -address URL"},
});

constexpr std::string_view kCommandPrefixes =
    "docker|compose|docker-compose|podman|container|stack|kamal|app|accessory|fly|flyctl|apps|"
    "machine|kubectl|pueue|nomad|nomad-lite|job|alloc|service|deployment";

// Each list begins with our most usual verb.
constexpr auto kVerbSynonyms = std::to_array<std::string_view>({
    "list|ls|members|jobs|status|show",
    "delete|remove|rm|del|destroy|purge|unset|stop",
    "info|inspect|get|describe|view|show|read|status",
    "create|add|new|apply|put|invite",
    "set|update|edit|apply",
});

bool is_listed_in(std::string_view list, std::string_view word) {
    return std::ranges::count(strings::split(list, "|"), word) > 0;
}

}  // namespace

std::span<const OtherToolWord> other_tool_words() {
    return kOtherToolWords;
}

std::string_view advice_for_word(std::string_view command, std::string_view word) {
    for (const OtherToolWord& row : kOtherToolWords) {
        const bool applies = command.empty()
                                 ? row.commands.empty()
                                 : row.commands == "*" || is_listed_in(row.commands, command);
        if (applies && is_listed_in(row.words, word)) {
            return row.advice;
        }
    }
    return "";
}

bool is_command_prefix(std::string_view word) {
    return is_listed_in(kCommandPrefixes, word);
}

std::string_view synonyms_of_verb(std::string_view verb) {
    // A verb in several lists has the meaning of the last one.
    std::string_view found;
    for (const std::string_view list : kVerbSynonyms) {
        found = is_listed_in(list, verb) ? list : found;
    }
    return found;
}

}  // namespace nl::cli
