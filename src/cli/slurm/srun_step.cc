// srun inside a job, which starts local processes and needs no server.

#include "base/letters.h"
#include "base/strings.h"
#include "cli/slurm/slurm_commands.h"
#include "cli/submit/item_command.h"
#include "drivers/processes/run_program.h"
#include "io/program_lookup.h"
#include "io/spawn.h"
#include "io/unique_fd.h"
#include "model/runs/submitter_notes.h"
#include "slurm/file_pattern.h"
#include "slurm/step.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <numeric>

namespace nl::cli {
namespace {

constexpr std::int64_t kStepTasksMax = 256;
constexpr std::size_t kLabelledLineBytesMax = 64U << 10;
constexpr Duration kFreeCorePollInterval = milliseconds(50);
/// The bytes of the registry from which the cores and the GPUs are counted. A job has fewer cores.
constexpr std::int64_t kFirstCoreByte = 1;
constexpr std::int64_t kFirstGpuByte = std::int64_t{1} << 32;

/// What a job's steps share: a file whose size counts them, and whose locked bytes are their cores
/// and GPUs.
class StepRegistry {
public:
    explicit StepRegistry(const std::string& path)
        : file_(::open(path.c_str(), O_RDWR | O_APPEND | O_CLOEXEC)) {}

    /// An append is atomic, so concurrent steps get different numbers.
    std::int64_t next_step() const {
        return file_ && ::write(file_.get(), "\n", 1) == 1 ? ::lseek(file_.get(), 0, SEEK_CUR) - 1
                                                           : 0;
    }

    /// Waits until the step has the cores and GPUs that it does not share, and returns the places
    /// of its GPUs among the job's. They are free again when this process ends.
    std::vector<std::int64_t> reserve(const Environment& env, const slurm::Step& step) const {
        std::vector<std::int64_t> cards(static_cast<std::size_t>(step.gpus.value_or(0)));
        std::iota(cards.begin(), cards.end(), 0);
        // Only one step collects at a time, so that two never wait for each other's.
        if (!file_ || !(step.has_own_cores || step.has_own_gpus) ||
            !lock(0, F_OFD_SETLKW, F_WRLCK)) {
            return cards;
        }
        if (step.has_own_cores) {
            collect(env, kFirstCoreByte, step.request.cpus, step.job_cpus);
        }
        if (step.has_own_gpus) {
            cards = collect(
                env,
                kFirstGpuByte,
                std::ssize(cards),
                std::ssize(step.job_cards),
                "srun: the step waits for GPUs that other steps hold: to share them, pass "
                "--overlap\n"
            );
        }
        lock(0, F_OFD_SETLK, F_UNLCK);
        return cards;
    }

    /// The locks then also last if this process becomes the task.
    void keep_across_exec() const { ::fcntl(file_.get(), F_SETFD, 0); }

private:
    /// Ends when enough earlier steps have ended, because `wanted` is at most `total`. It prints
    /// `notice` once if it has to wait.
    std::vector<std::int64_t> collect(
        const Environment& env,
        std::int64_t first_byte,
        std::int64_t wanted,
        std::int64_t total,
        std::string notice = ""
    ) const {
        std::vector<std::int64_t> held;
        while (true) {
            for (std::int64_t place = 0; place < total && std::ssize(held) < wanted; ++place) {
                if (std::ranges::count(held, place) == 0 &&
                    lock(first_byte + place, F_OFD_SETLK, F_WRLCK)) {
                    held.push_back(place);
                }
            }
            if (std::ssize(held) == wanted) {
                std::ranges::sort(held);
                return held;
            }
            env.err(std::exchange(notice, ""));
            env.sleep(kFreeCorePollInterval);
        }
    }

    bool lock(std::int64_t byte, int command, short type) const {
        struct flock range{};
        range.l_type = type;
        range.l_start = byte;
        range.l_len = 1;
        return ::fcntl(file_.get(), command, &range) == 0;
    }

    io::UniqueFd file_;
};

/// A task's stream, whose lines get the task's number.
struct LabelledStream {
    io::UniqueFd pipe{};
    int target{};
    std::string label{};
    std::string unwritten{};

    /// Returns false if there was nothing to read.
    bool relay(bool is_last) {
        std::array<char, BUFSIZ> buffer{};
        const ssize_t size = ::read(pipe.get(), buffer.data(), buffer.size());
        unwritten.append(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
        const bool has_ended = size == 0 || (size < 0 && is_last);
        if (!unwritten.empty() && unwritten.back() != '\n' &&
            (has_ended || unwritten.size() > kLabelledLineBytesMax)) {
            unwritten += '\n';
        }
        auto lines = strings::split(unwritten, "\n");
        std::string out;
        for (const std::string_view line : std::span(lines).first(lines.size() - 1)) {
            out.append(label).append(line) += '\n';
        }
        unwritten = std::string(lines.back());
        // If the reader has left, the task gets SIGPIPE, as it would without labels.
        if (::write(target, out.data(), out.size()) < 0 || has_ended) {
            pipe.reset();
        }
        return size > 0;
    }
};

class SlurmStep {
public:
    /// `cards` are the places of the step's GPUs among the job's.
    SlurmStep(const slurm::Step& step, std::vector<std::int64_t> cards)
        : step_(step),
          request_(step.request),
          variables_(step.variables),
          cards_(std::move(cards)) {}

    Result<int> run() {
        NL_TRY_VOID(refuse_mpi_program());
        sigset_t signals;
        sigfillset(&signals);
        for (const int job_control : {SIGTSTP, SIGTTIN, SIGTTOU}) {
            sigdelset(&signals, job_control);
        }
        std::signal(SIGCHLD, SIG_DFL);
        ::sigprocmask(SIG_BLOCK, &signals, nullptr);  // NOLINT(concurrency-mt-unsafe)
        const io::UniqueFd pending(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
        if (!pending) {
            return failure("cannot wait for signals: {}", std::strerror(errno));
        }
        ::prctl(PR_SET_NAME, model::kStepProcessName);
        for (std::int64_t task = 0; task < request_.tasks; ++task) {
            if (const Result<void> started = start(task); !started) {
                signal_tasks(SIGKILL);
                return std::unexpected(started.error());
            }
        }
        ::alarm(static_cast<unsigned>(request_.time_limit));
        while (!tasks_.empty()) {
            wait_for_events(pending.get());
        }
        for (LabelledStream& stream : streams_) {
            while (stream.pipe && stream.relay(true)) {
            }
        }
        return exit_code_;
    }

    /// Replaces this process with the only task, which then has the terminal.
    Result<int> become_task() {
        NL_TRY(const std::string program, find_task_program());
        std::vector<std::string> entries = environment_of(0);
        std::vector<std::string> arguments = request_.options.arguments;
        ::execve(program.c_str(), pointers_to(arguments).data(), pointers_to(entries).data());
        return failure("cannot run {}: {}", program, std::strerror(errno));
    }

private:
    static std::vector<char*> pointers_to(std::vector<std::string>& words) {
        std::vector<char*> out(words.size() + 1);
        std::ranges::transform(words, out.begin(), [](std::string& word) { return word.data(); });
        return out;
    }

    std::string variable(const char* name, const std::string& otherwise = "") const {
        return variables_.contains(name) ? variables_.at(name) : otherwise;
    }

    std::vector<std::string> environment_of(std::int64_t task) {
        variables_["SLURM_PROCID"] = variables_["SLURM_LOCALID"] = std::to_string(task);
        for (const auto& entry : slurm::task_gpu_variables(step_, cards_, task)) {
            variables_[entry.first] = entry.second;
        }
        std::vector<std::string> out;
        for (const auto& [name, value] : variables_) {
            out.push_back(fmt::format("{}={}", name, value));
        }
        return out;
    }

    /// Like Slurm, it also finds a program in the current directory.
    std::string path_of_program(const std::string& name) const {
        return name.contains('/') ? name : io::find_program(name, variable("PATH") + ":.");
    }

    Result<std::string> find_task_program() const {
        const std::string& name = request_.options.arguments[0];
        const std::string path = path_of_program(name);
        return path.empty() ? Result<std::string>(failure("cannot find the program \"{}\"", name))
                            : path;
    }

    static bool uses_mpi(const std::string& path) {
        if (!io::is_executable_file(path)) {
            return false;
        }
        const auto libraries =
            drivers::run_program({io::find_program("ldd"), "--", path}, seconds(10));
        return libraries && libraries->output.contains("\tlibmpi");
    }

    /// Without PMI, each task would run as rank 0 of a world of its own, and succeed.
    Result<void> refuse_mpi_program() {
        if (request_.tasks == 1 || request_.options.has("mpi")) {
            return {};
        }
        // Behind a script, MPI_Init must fail by itself, so it gets a launcher that it cannot
        // reach. MPICH prints the first value. The second is for Open MPI, and the third keeps
        // MPICH from reading it. A real launcher overrides them.
        variables_["PMI_PORT"] = "srun, which cannot connect MPI tasks. Use mpirun, or --mpi=none.";
        variables_["PMIX_NAMESPACE"] = "none";
        variables_["MPIR_CVAR_PMI_VERSION"] = "1";
        const std::vector<std::string>& words = request_.options.arguments;
        if (!uses_mpi(path_of_program(words[0]))) {
            return {};
        }
        return failure(
            "{} uses MPI, but srun cannot connect its tasks. Start it with: mpirun -np {} {}\n"
            "For independent copies, pass --mpi=none.",
            words[0],
            request_.tasks,
            shell_line_of(words)
        );
    }

    std::string path_of_pattern(const std::string& pattern, std::int64_t task) const {
        const std::string job = variable("SLURM_JOB_ID");
        const std::string step = variable("SLURM_STEP_ID");
        const slurm::PatternValues values{
            {'A', variable("SLURM_ARRAY_JOB_ID", job)},
            {'a', variable("SLURM_ARRAY_TASK_ID", slurm::kNoArrayIndex)},
            {'j', job},
            {'J', job + "." + step},
            {'s', step},
            {'t', std::to_string(task)},
            {'n', "0"},
            {'N', variable("SLURMD_NODENAME")},
            {'u', variable("SLURM_JOB_USER")},
            {'x', variable("SLURM_JOB_NAME")}
        };
        return pattern == "none" ? "/dev/null" : slurm::expand_file_pattern(pattern, values);
    }

    /// Returns a value for SpawnOptions::input. Each task reads a file from its start.
    Result<int> open_input(std::int64_t task, io::UniqueFd& file) const {
        const std::string pattern = request_.options.text("input", "all");
        const auto reader = lower_case(pattern) == "all" ? 0 : slurm::parse_number(pattern);
        if (reader) {
            // A process group of its own gets each signal once, but cannot read a terminal.
            return task == *reader && ::isatty(STDIN_FILENO) == 0 ? io::SpawnOptions::kInherit
                                                                  : io::SpawnOptions::kDevNull;
        }
        const std::string path = path_of_pattern(pattern, task);
        file.reset(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        if (!file) {
            return failure("cannot read {}: {}", path, std::strerror(errno));
        }
        return file.get();
    }

    /// Tasks and streams with the same file share its descriptor.
    Result<int> open_output(const std::string& pattern, std::int64_t task, int inherited) {
        if (pattern.empty() || pattern == "all") {
            return inherited;
        }
        const std::string path = path_of_pattern(pattern, task);
        if (!files_.contains(path)) {
            std::error_code reported_by_open;
            std::filesystem::create_directories(
                std::filesystem::path(path).parent_path(), reported_by_open
            );
            const std::string mode =
                request_.options.text("open-mode", variable("SLURM_OPEN_MODE"));
            const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC |
                              (lower_case(mode).starts_with('a') ? 0 : O_TRUNC);
            const int fd = ::open(path.c_str(), flags, DEFFILEMODE);
            if (fd < 0) {
                return failure("cannot write {}: {}", path, std::strerror(errno));
            }
            files_[path].reset(fd);
        }
        return files_.at(path).get();
    }

    /// Replaces `stream` with a pipe, and returns the owner of its end.
    Result<io::UniqueFd> add_label(std::int64_t task, int& stream) {
        std::array<int, 2> ends{};
        if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
            return failure("cannot create a pipe: {}", std::strerror(errno));
        }
        ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
        const std::size_t width = std::to_string(request_.tasks - 1).size();
        streams_.push_back(
            {io::UniqueFd(ends[0]),
             std::exchange(stream, ends[1]),
             fmt::format("{:{}}: ", task, width)}
        );
        return io::UniqueFd(ends[1]);
    }

    Result<void> start(std::int64_t task) {
        const slurm::Options& options = request_.options;
        io::SpawnOptions spawn{.environment = environment_of(task), .new_process_group = true};
        io::UniqueFd input;
        NL_TRY(spawn.input, open_input(task, input));
        NL_TRY(spawn.output, open_output(options.text("output"), task, STDOUT_FILENO));
        NL_TRY(
            spawn.errors,
            open_output(options.text("error", options.text("output")), task, STDERR_FILENO)
        );
        std::array<io::UniqueFd, 2> pipes;
        if (options.has("label")) {
            NL_TRY(pipes[0], add_label(task, spawn.output));
            NL_TRY(pipes[1], add_label(task, spawn.errors));
        }
        NL_TRY(const std::string program, find_task_program());
        const auto child = io::spawn_process(program, options.arguments, spawn);
        if (!child) {
            return failure("cannot run {}: {}", program, std::strerror(child.error()));
        }
        tasks_.push_back(*child);
        return {};
    }

    void signal_tasks(int number) const {
        for (const pid_t task : tasks_) {
            ::kill(-task, number);
        }
    }

    void wait_for_events(int pending) {
        std::vector<pollfd> sources{{pending, POLLIN, 0}};
        for (const LabelledStream& stream : streams_) {
            sources.push_back({stream.pipe.get(), POLLIN, 0});
        }
        ::poll(sources.data(), sources.size(), -1);
        for (std::size_t i = 0; i < streams_.size(); ++i) {
            if (sources[i + 1].revents != 0) {
                streams_[i].relay(false);
            }
        }
        for (signalfd_siginfo info{}; ::read(pending, &info, sizeof info) > 0;) {
            const int number = static_cast<int>(info.ssi_signo);
            if (number == SIGALRM && info.ssi_code == SI_KERNEL) {
                ::dprintf(STDERR_FILENO, "srun: error: the step has reached its time limit\n");
                signal_tasks(SIGKILL);
            } else if (number != SIGCHLD && number != SIGPIPE) {
                signal_tasks(number);
            }
        }
        reap_tasks();
    }

    void reap_tasks() {
        int status = 0;
        for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
            if (std::erase(tasks_, ended) == 0 || has_given_up_) {
                continue;
            }
            exit_code_ = std::max(exit_code_, io::shell_exit_code(status));
            if (status != 0 && request_.options.text("kill-on-bad-exit", "0") != "0") {
                has_given_up_ = true;
                signal_tasks(SIGKILL);
            }
        }
    }

    const slurm::Step& step_;
    const slurm::Request& request_;
    StringMap variables_;
    std::vector<std::int64_t> cards_;
    std::vector<pid_t> tasks_;
    Map<io::UniqueFd> files_;
    std::vector<LabelledStream> streams_;
    int exit_code_{};
    bool has_given_up_{};
};

StringMap all_own_variables() {
    StringMap out;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        if (const auto parts = strings::split(*entry, "=", 2); parts.size() == 2) {
            out.emplace(parts[0], parts[1]);
        }
    }
    return out;
}

}  // namespace

Result<int> run_slurm_step(const Context& context, const slurm::Options& given) {
    const StringMap own = all_own_variables();
    NL_TRY(slurm::Step step, slurm::read_step(given, own));
    const slurm::Request& request = step.request;
    if (request.tasks > kStepTasksMax) {
        return failure("a step can have at most {} tasks", kStepTasksMax);
    }
    if (given.has("chdir") && ::chdir(given.text("chdir").c_str()) != 0) {
        return failure("cannot enter \"{}\": {}", given.text("chdir"), std::strerror(errno));
    }
    const StepRegistry registry(context.env().variable("NOMAD_STATE_FILE").value_or(""));
    step.variables["SLURM_STEP_ID"] = step.variables["SLURM_STEPID"] =
        std::to_string(registry.next_step());
    SlurmStep tasks(step, registry.reserve(context.env(), step));
    const bool has_terminal = context.env().in_is_terminal && request.tasks == 1 &&
                              request.time_limit == 0 && !given.has("label") &&
                              !given.has("input") && !given.has("output") && !given.has("error");
    if (!has_terminal) {
        return tasks.run();
    }
    registry.keep_across_exec();
    return tasks.become_task();
}

}  // namespace nl::cli
