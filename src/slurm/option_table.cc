#include "slurm/option_table.h"

#include "base/strings.h"

#include <algorithm>

namespace nl::slurm {
namespace {

/// Each entry is [LETTER:]NAME[/ALIAS], followed by OptionSpec::value, and by ~ if it yields. An
/// option must yield if it would otherwise make a released abbreviation ambiguous.
struct OptionRow {
    std::string_view commands;
    Support support;
    std::string_view entries;
};

// clang-format off
constexpr OptionRow kOptionRows[] = {
    {"sbatch srun salloc", Support::Applied,
     "b:begin= D:chdir/workdir= M:clusters/cluster=~ comment= cpus-per-gpu= c:cpus-per-task= "
     "C:constraint= d:dependency= x:exclude= exclusive? gpu-bind=~ G:gpus= gpus-per-node= gpus-per-task= gres= "
     "h:help/usage H:hold J:job-name= mem= mem-per-cpu= mem-per-gpu= mincpus= w:nodelist= N:nodes= "
     "n:ntasks= ntasks-per-gpu=~ ntasks-per-node/tasks-per-node= O:overcommit~ p:partition= "
     "Q:quiet signal= t:time= V:version wckey="},
    {"sbatch srun salloc", Support::Ignored,
     "A:account= L:licenses=~ mail-type= mail-user= nice? prefer= priority=~ q:qos= "
     "tmp=~"},
    {"sbatch srun salloc", Support::Accepted,
     "acctg-freq=~ contiguous cores-per-socket=~ cpu-freq=~ delay-boot=~ m:distribution=~ "
     "B:extra-node-info=~ gres-flags=~ hint=~ mcs-label=~ mem-bind=~ network=~ k:no-kill "
     "ntasks-per-core=~ ntasks-per-socket=~ s:oversubscribe power=~ profile=~ sockets-per-node=~ "
     "spread-job~ switches=~ threads-per-core=~ time-min= use-min-nodes~ v:verbose~"},
    {"sbatch srun salloc", Support::Refused,
     "bb=~ bbf=~ cluster-constraint=~ container=~ S:core-spec=~ deadline=~ gid=~ gpu-freq=~ "
     "gpus-per-socket=~ F:nodefile=~ reboot~ reservation=~ thread-spec=~ uid=~"},
    {"sbatch srun", Support::Applied, "e:error= export= i:input= open-mode= o:output= propagate?~"},
    {"sbatch salloc", Support::Accepted, "get-user-env?~ wait-all-nodes="},
    {"srun salloc", Support::Refused, "I:immediate?~ x11?~"},
    {"sbatch", Support::Applied,
     "a:array= kill-on-invalid-dep= no-requeue parsable requeue test-only W:wait wrap="},
    {"sbatch", Support::Accepted, "ignore-pbs"},
    {"sbatch", Support::Refused, "batch=~ export-file=~"},
    {"srun", Support::Applied,
     "exact K:kill-on-bad-exit? l:label mpi= overlap E:preserve-env~ pty"},
    {"srun", Support::Accepted,
     "accel-bind=~ compress?~ cpu-bind/cpu_bind= X:disable-status~ msg-timeout=~ quit-on-interrupt~ "
     "slurmd-debug=~ T:threads=~ u:unbuffered"},
    {"srun", Support::Refused,
     "bcast?~ bcast-exclude=~ epilog=~ het-group=~ jobid=~ multi-prog~ Z:no-allocate~ prolog=~ "
     "r:relative=~ resv-ports?~ send-libs?~ task-epilog=~ task-prolog=~ test-only~ W:wait=~"},
    {"salloc", Support::Accepted, "bell no-bell"},
    {"salloc", Support::Refused, "K:kill-command? no-shell"},
    {"squeue", Support::Applied,
     "A:account/accounts+ r:array M:clusters=~ o:format= O:Format= help/usage j:jobs/job+ l:long me "
     "n:name+ w:nodelist/nodes+ h:noheader p:partition/partitions+ q:qos+ S:sort=~ start~ "
     "t:states+ u:user/users+ V:version"},
    {"squeue", Support::Accepted,
     "a:all array-unique~ federation~ hide~ local~ P:priority~ sibling~ v:verbose~"},
    {"squeue", Support::Refused,
     "i:iterate=~ json~ L:licenses=~ noconvert~ R:reservation=~ s:steps/step?~ yaml~"},
    {"sacct", Support::Applied,
     "A:accounts+ X:allocations a:allusers b:brief M:clusters= delimiter= E:endtime= "
     "o:format/fields+ h:help/usage e:helpformat~ j:jobs+ l:long name+ N:nodelist+~ n:noheader "
     "p:parsable P:parsable2 r:partition+ q:qos+ S:starttime= s:state+ units= u:user/uid+ V:version"},
    {"sacct", Support::Accepted,
     "L:allclusters~ federation~ local~ use-local-uid~ v:verbose~ whole-hetjob?~"},
    {"sacct", Support::Refused,
     "x:associations=~ B:batch-script~ c:completion~ C:constraints=~ D:duplicates~ env-vars~ "
     "f:file=~ F:flags=~ g:gid/group=~ json~ I:ncpus=~ i:nnodes=~ noconvert~ R:reason=~ "
     "K:timelimit-max=~ k:timelimit-min=~ T:truncate~ W:wckeys=~ yaml~"},
    {"scancel", Support::Applied,
     "A:account= b:batch M:clusters= f:full help/usage me n:name/jobname= w:nodelist= p:partition= "
     "q:qos=~ Q:quiet s:signal= t:state= u:user= v:verbose~ V:version"},
    {"scancel", Support::Accepted, "ctld~ H:hurry~"},
    {"scancel", Support::Refused, "i:interactive~ R:reservation=~ sibling=~ wckey=~"},
    {"sinfo", Support::Applied,
     "M:clusters= d:dead o:format= O:Format= help/usage R:list-reasons~ l:long N:Node n:nodes+ "
     "h:noheader p:partition+ r:responding t:states+~ s:summarize V:version"},
    {"sinfo", Support::Accepted, "a:all e:exact federation~ hide~ local~ noconvert~ v:verbose~"},
    {"sinfo", Support::Refused, "i:iterate=~ json~ T:reservation~ S:sort=~ yaml~"},
    {"scontrol", Support::Applied, "M:clusters/cluster= h:help/usage o:oneliner V:version"},
    {"scontrol", Support::Accepted,
     "a:all d:details federation F:future hide~ local Q:quiet sibling v:verbose~"},
    {"scontrol", Support::Refused, "u:uid=~"},
    {"seff", Support::Applied, "h:help V:version"},
};
// clang-format on

OptionSpec spec_of_entry(std::string_view text, Support support) {
    const std::string_view entry = strings::trim_right(text, "~");
    const bool has_letter = entry[1] == ':';
    const std::string_view bare = strings::trim_right(entry, "=+?");
    const auto names = strings::split(bare.substr(has_letter ? 2 : 0), "/");
    return {
        .letter = has_letter ? entry[0] : '\0',
        .name = names.front(),
        .alias = names.back(),
        .value = bare == entry ? '\0' : entry.back(),
        .support = support,
        .yields = entry != text
    };
}

}  // namespace

std::vector<OptionSpec> option_specs(std::string_view command) {
    std::vector<OptionSpec> out;
    for (const OptionRow& row : kOptionRows) {
        if (std::ranges::count(strings::split(row.commands, " "), command) == 0) {
            continue;
        }
        for (const std::string_view entry : strings::split(row.entries, " ")) {
            out.push_back(spec_of_entry(entry, row.support));
        }
    }
    std::ranges::sort(out, {}, &OptionSpec::name);
    return out;
}

}  // namespace nl::slurm
