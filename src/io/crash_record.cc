#include "io/crash_record.h"

#include "base/strings.h"
#include "io/files.h"
#include "io/log.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <csignal>
#include <ctime>
#include <map>
#include <optional>
#include <vector>

// The linker defines these two: the first byte of the program, and the end of its code.
extern "C" const char __ehdr_start;  // NOLINT(bugprone-reserved-identifier)
extern "C" const char etext;

namespace nl::io {
namespace {

/// Older reports are dropped from the file at the start.
constexpr std::size_t kCrashFileBytesMax = 256 * 1024;
constexpr int kBacktraceFramesMax = 64;
constexpr std::size_t kSignalStackBytes = 128 * 1024;
/// A handler that hangs, for example in a corrupted unwinder, must not keep the process alive.
constexpr unsigned kReportTimeoutSeconds = 10;
constexpr std::string_view kReportStart = "nomad-lite crashed: ";
constexpr std::array<std::string_view, 5> kWorkNames{
    "log entry", "evaluation", "allocation", "job status", "the leader's work"
};

struct FatalSignal {
    int number;
    std::string_view name;
    struct sigaction previous;
};

/// Written before the handlers can run, and only read afterwards.
struct CrashRecorder {
    std::array<FatalSignal, 6> signals{{
        {SIGSEGV, "SIGSEGV", {}},
        {SIGABRT, "SIGABRT", {}},
        {SIGBUS, "SIGBUS", {}},
        {SIGFPE, "SIGFPE", {}},
        {SIGILL, "SIGILL", {}},
        {SIGTRAP, "SIGTRAP", {}},
    }};
    pid_t process{0};
    std::string path;
    std::string revision;
    std::set<std::uint64_t> log_entries;
    /// The times of the crashes in the leader's work, oldest first.
    std::vector<WallTime> leader_crashes;
};

/// Never destroyed, because a thread can crash while the process exits.
CrashRecorder& crash_recorder() {
    static auto* const recorder = new CrashRecorder;
    return *recorder;
}

/// Builds one line without allocating, and writes it to stderr and to the file.
class ReportWriter {
public:
    explicit ReportWriter(int file) : file_(file) {}

    template <class... Args>
    void line(fmt::format_string<Args...> format, Args&&... args) const {
        std::array<char, 256> text{};
        char* end =
            fmt::format_to_n(text.data(), text.size() - 1, format, std::forward<Args>(args)...).out;
        *end++ = '\n';
        for (const int fd : {file_, STDERR_FILENO}) {
            [[maybe_unused]] const ssize_t written =
                ::write(fd, text.data(), static_cast<std::size_t>(end - text.data()));
        }
    }

private:
    int file_;
};

void write_work(const ReportWriter& out, const InProgress& marker, std::string_view revision) {
    const std::string_view name = kWorkNames[static_cast<std::size_t>(marker.work())];
    if (marker.work() == WorkKind::LogEntry) {
        out.line("  revision {} was processing {} {}", revision, name, marker.log_index());
        return;
    }
    if (marker.work() == WorkKind::Leader) {
        out.line("  revision {} was processing {}", revision, name);
        return;
    }
    const std::uint8_t* id = marker.id().bytes.data();
    const auto hex = [id](int first, int last) { return fmt::join(id + first, id + last, ""); };
    out.line(
        "  revision {} was processing {} {:02x}-{:02x}-{:02x}-{:02x}-{:02x}",
        revision,
        name,
        hex(0, 4),
        hex(4, 6),
        hex(6, 8),
        hex(8, 10),
        hex(10, 16)
    );
}

/// Returns nothing for an address in a shared library.
std::optional<std::uintptr_t> offset_in_program(std::uintptr_t address) {
    const auto base = reinterpret_cast<std::uintptr_t>(&__ehdr_start);
    if (address < base || address >= reinterpret_cast<std::uintptr_t>(&etext)) {
        return std::nullopt;
    }
    return address - base;
}

void write_backtrace(const ReportWriter& out) {
    struct Walk {
        const ReportWriter& out;
        int frame{0};
    } walk{out};
    _Unwind_Backtrace(
        [](_Unwind_Context* context, void* raw) {
            Walk& state = *static_cast<Walk*>(raw);
            const std::uintptr_t address = _Unwind_GetIP(context);
            if (const auto offset = offset_in_program(address)) {
                state.out.line("  #{} nomad-lite+{:#x}", state.frame, *offset);
            } else if (address != 0) {
                state.out.line("  #{} {:#x} in a shared library", state.frame, address);
            }
            return ++state.frame < kBacktraceFramesMax ? _URC_NO_REASON : _URC_END_OF_STACK;
        },
        &walk
    );
}

void write_report(const CrashRecorder& recorder, std::string_view signal, bool is_external) {
    const int file = ::open(recorder.path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    const ReportWriter out(file);
    std::array<char, 17> thread{};
    ::prctl(PR_GET_NAME, thread.data());
    out.line(
        "{}{} on thread {}, revision {}, Unix time {}",
        kReportStart,
        signal,
        thread.data(),
        recorder.revision,
        ::time(nullptr)
    );
    if (const InProgress* marker = InProgress::current(); marker != nullptr && !is_external) {
        write_work(out, *marker, recorder.revision);
    }
    // The lines above matter most, and walking a damaged stack can fault again.
    ::fsync(file);
    write_backtrace(out);
    ::close(file);
}

void on_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
    static std::atomic_flag reporting;
    const CrashRecorder& recorder = crash_recorder();
    const FatalSignal& signal = *std::ranges::find(recorder.signals, number, &FatalSignal::number);
    // A child between fork and exec has inherited the handler, but is not the agent.
    if (::getpid() == recorder.process) {
        ::alarm(kReportTimeoutSeconds);
        while (reporting.test_and_set()) {
            ::pause();  // Another thread is writing its report, and will then end the process.
        }
        const bool is_external = info->si_code <= 0 && info->si_pid != recorder.process;
        write_report(recorder, signal.name, is_external);
    }
    ::sigaction(number, &signal.previous, nullptr);
    ::raise(number);
}

void note_repeated_crash(CrashRecorder& recorder, std::string_view work) {
    const std::string_view name = work.substr(0, work.rfind(' '));
    const std::string_view id = work.substr(work.rfind(' ') + 1);
    const auto kind =
        static_cast<std::size_t>(std::ranges::find(kWorkNames, name) - kWorkNames.begin());
    if (kind == static_cast<std::size_t>(WorkKind::LogEntry)) {
        std::uint64_t index = 0;
        std::from_chars(id.data(), id.data() + id.size(), index);
        recorder.log_entries.insert(index);
    } else if (const auto uuid = Uuid::parse(id); uuid && kind < kWorkNames.size()) {
        ids_that_keep_crashing(static_cast<WorkKind>(kind)).insert(*uuid);
    }
}

/// The first line of a report ends with its Unix time.
WallTime time_of_report(std::string_view first_line) {
    const std::string_view digits = first_line.substr(first_line.rfind(' ') + 1);
    std::uint32_t unix_time = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), unix_time);
    return WallTime{} + seconds(unix_time);
}

Result<void> load_crashes(CrashRecorder& recorder) {
    if (!exists(recorder.path)) {
        return {};
    }
    NL_TRY(Bytes text, read_file(recorder.path));
    if (text.size() > kCrashFileBytesMax) {
        text.erase(0, text.find(kReportStart, text.size() - kCrashFileBytesMax / 2));
        NL_TRY_VOID(write_file_atomic(recorder.path, text));
    }
    const std::string prefix = fmt::format("  revision {} was processing ", recorder.revision);
    const std::string leader_line =
        prefix + std::string(kWorkNames[std::to_underlying(WorkKind::Leader)]);
    std::map<std::string_view, int> counts;
    std::string_view last_report;
    for (const std::string_view line : strings::split(text, "\n")) {
        if (line.starts_with(kReportStart)) {
            last_report = line.substr(kReportStart.size());
        } else if (line == leader_line) {
            recorder.leader_crashes.push_back(time_of_report(last_report));
        } else if (line.starts_with(prefix) &&
                   ++counts[line.substr(prefix.size())] == kCrashesBeforeGivingUp) {
            note_repeated_crash(recorder, line.substr(prefix.size()));
        }
    }
    if (!last_report.empty()) {
        log_warn("agent", "this agent has crashed before ({}); see {}", last_report, recorder.path);
    }
    return {};
}

class SignalStack {
public:
    SignalStack() {
        // A sanitizer may have installed one already.
        if (stack_t old{}; ::sigaltstack(nullptr, &old) != 0 || old.ss_flags != SS_DISABLE) {
            return;
        }
        // The pages take no memory until a handler runs on them.
        memory_ = ::mmap(
            nullptr, kSignalStackBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0
        );
        if (memory_ != MAP_FAILED) {
            const stack_t stack{.ss_sp = memory_, .ss_flags = 0, .ss_size = kSignalStackBytes};
            ::sigaltstack(&stack, nullptr);
        }
    }
    ~SignalStack() {
        if (memory_ != MAP_FAILED) {
            const stack_t none{.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
            ::sigaltstack(&none, nullptr);
            ::munmap(memory_, kSignalStackBytes);
        }
    }
    SignalStack(const SignalStack&) = delete;
    SignalStack& operator=(const SignalStack&) = delete;

private:
    void* memory_{MAP_FAILED};
};

}  // namespace

Result<void> record_crashes(const std::string& data_dir, std::string_view revision) {
    CrashRecorder& recorder = crash_recorder();
    recorder.path = data_dir.empty() ? "" : data_dir + "/crashes.log";
    recorder.revision = revision;
    recorder.log_entries.clear();
    recorder.leader_crashes.clear();
    for (std::size_t kind = 0; kind < kWorkNames.size(); ++kind) {
        ids_that_keep_crashing(static_cast<WorkKind>(kind)).clear();
    }
    prepare_thread_for_crash();
    if (std::exchange(recorder.process, ::getpid()) == 0) {
        // The unwinder initializes itself on first use, which a signal handler must not do.
        _Unwind_Backtrace([](_Unwind_Context*, void*) { return _URC_END_OF_STACK; }, nullptr);
        struct sigaction action{};
        action.sa_sigaction = on_fatal_signal;
        action.sa_flags = SA_SIGINFO | SA_ONSTACK;
        for (FatalSignal& signal : recorder.signals) {
            ::sigaction(signal.number, &action, &signal.previous);
        }
    }
    return load_crashes(recorder);
}

void prepare_thread_for_crash() {
    thread_local const SignalStack stack;
}

bool log_entry_keeps_crashing(std::uint64_t index) {
    return crash_recorder().log_entries.contains(index);
}

WallTime leader_paused_until() {
    const std::vector<WallTime>& crashes = crash_recorder().leader_crashes;
    if (std::ssize(crashes) < kCrashesBeforeGivingUp) {
        return {};
    }
    return *(crashes.end() - kCrashesBeforeGivingUp) + kLeaderCrashWindow;
}

std::string format_backtrace(std::span<const std::uintptr_t> frames) {
    std::vector<std::string> names;
    for (const std::uintptr_t address : frames) {
        if (const auto offset = offset_in_program(address)) {
            names.push_back(fmt::format("nomad-lite+{:#x}", *offset));
        }
    }
    return fmt::format("{}", fmt::join(names, " "));
}

}  // namespace nl::io
