#include "drivers/programs/process_family.h"

#include "drivers/processes/item_processes.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <optional>
#include <vector>

namespace nl::launcher {
namespace {

using Clock = std::chrono::steady_clock;

constexpr timespec kOomPollInterval{1, 0};
/// No signal announces that a process has become an orphan.
constexpr timespec kOrphanPollInterval{0, 100'000'000};
/// A writer such as that of `tee >(gzip > file)` ends only after its shell.
constexpr std::chrono::seconds kLingerMax{5};
/// Without a cgroup, the supervisor's SIGKILL at the end of the grace period would reach only the
/// launcher, so the launcher acts first.
constexpr std::chrono::milliseconds kKillLead{300};
/// After these rounds, the supervisor kills what is left in the cgroup.
constexpr int kKillRoundsMax = 200;
constexpr timespec kKillRoundTimeout{0, 10'000'000};
constexpr std::size_t kNamedProcessesMax = 5;

std::string describe_processes(const std::vector<pid_t>& processes) {
    std::string out;
    for (std::size_t i = 0; i < std::min(processes.size(), kNamedProcessesMax); ++i) {
        const std::string pid = std::to_string(processes[i]);
        std::string name = read_small_file("/proc/" + pid + "/comm");
        std::erase_if(name, [](char c) { return c < ' ' || c > '~'; });
        out.append(i > 0 ? ", " : "").append(name).append(" (PID ").append(pid).append(")");
    }
    return processes.size() > kNamedProcessesMax ? out + " and others" : out;
}

class Family {
public:
    Family(pid_t command, const FamilyRules& rules) : command_(command), rules_(rules) {
        sigfillset(&signals_);
    }

    FamilyEnd supervise() {
        FamilyEnd out;
        for (bool has_children = true; has_children && !out.is_out_of_memory;) {
            if ((status_ || is_abandoned_) && Clock::now() >= deadline_) {
                const std::vector<pid_t> left = own_children();
                out.killed = describe_processes(left);
                out.has_killed_work = std::ranges::contains(left, getsid(0), getsid);
                break;
            }
            const bool has_orphans = status_ || stop_signal_ != 0;
            forward(sigtimedwait(
                &signals_, nullptr, has_orphans ? &kOrphanPollInterval : &kOomPollInterval
            ));
            has_children = reap();
            out.is_out_of_memory = rules_.is_out_of_memory();
            warn_if_due();
            stop_if_abandoned();
            stop_orphans();
        }
        kill_all();
        out.status = status_.value_or(0);
        out.stopped_after = stopped_after_;
        return out;
    }

private:
    std::chrono::milliseconds elapsed() const {
        return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - rules_.started);
    }

    void warn_if_due() {
        if (rules_.warning_signal != 0 && !has_warned_ && !status_ &&
            elapsed() >= rules_.warning_after()) {
            has_warned_ = true;
            send_targeted_signal(getpid(), rules_.warning_signal);
        }
    }

    void stop_if_abandoned() {
        if (!is_abandoned_ && rules_.is_abandoned()) {
            is_abandoned_ = true;
            forward(SIGHUP);
            forward(SIGTERM);
        }
    }

    void forward(int number) {
        if (number <= 0 || number == SIGCHLD) {
            return;
        }
        // The command may have left its group. Once it has ended, its PID means only the group.
        kill(status_ || getpgid(command_) == command_ ? -command_ : command_, number);
        const bool asks_to_stop =
            number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGQUIT;
        if (asks_to_stop) {
            stop_signal_ = number;
            stopped_.clear();
            deadline_ = Clock::now() + rules_.grace_period - kKillLead;
            stopped_after_ = elapsed();
        }
    }

    /// Returns false if no child is left.
    bool reap() {
        int status = 0;
        pid_t ended = 0;
        while ((ended = waitpid(-1, &status, WNOHANG)) > 0) {
            if (ended != command_ || status_) {
                continue;
            }
            status_ = status;
            // A command that has survived a signal for this long was not being stopped.
            if (stop_signal_ == 0 || Clock::now() >= deadline_ + kLingerMax) {
                stop_signal_ = 0;
                deadline_ = Clock::now() + kLingerMax;
            }
        }
        return ended == 0;
    }

    /// A process outside the command's group has not seen the stop signal. While its parent lives,
    /// stopping it is that parent's job.
    void stop_orphans() {
        if (!status_ || stop_signal_ == 0) {
            return;
        }
        for (const pid_t child : own_children()) {
            const pid_t group = getpgid(child);
            if (group > 0 && group != command_ && group != getpgrp() &&
                std::ranges::count(stopped_, group) == 0) {
                stopped_.push_back(group);
                // A process under `nohup` would otherwise be killed without a warning.
                kill(-group, stop_signal_ == SIGHUP ? SIGTERM : stop_signal_);
            }
        }
    }

    void kill_all() {
        for (int round = 0; round < kKillRoundsMax && reap(); ++round) {
            for (const pid_t child : own_children()) {
                kill(child, SIGKILL);
            }
            sigtimedwait(&signals_, nullptr, &kKillRoundTimeout);
        }
    }

    const pid_t command_;
    const FamilyRules& rules_;
    std::chrono::milliseconds stopped_after_{};
    bool has_warned_{false};
    bool is_abandoned_{false};
    sigset_t signals_{};
    /// Set once the command has ended.
    std::optional<int> status_;
    int stop_signal_{0};
    /// The other process groups that have got `stop_signal_`.
    std::vector<pid_t> stopped_;
    /// When the processes that outlive the command are killed.
    Clock::time_point deadline_;
};

}  // namespace

std::vector<pid_t> own_children() {
    return read_process_list("/proc/thread-self/children");
}

FamilyEnd supervise_family(pid_t command, const FamilyRules& rules) {
    return Family(command, rules).supervise();
}

}  // namespace nl::launcher
