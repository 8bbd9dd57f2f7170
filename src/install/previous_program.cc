#include "install/previous_program.h"

#include "io/files.h"

#include <filesystem>

namespace nl::install {
namespace {

constexpr const char* kKeptPrograms = "/usr/local/lib/nomad-lite";
constexpr const char* kProgramSetAside = "/usr/local/lib/nomad-lite/replaced";
constexpr std::size_t kKeptProgramBytesMax = std::size_t{2} << 30U;

/// Prefers a hard link, which works on a full disk.
Result<void> copy_program(const Machine& machine, const char* from, const char* to) {
    const std::string target = machine.at(to);
    const std::string temporary = target + ".new";
    std::error_code error;
    if (std::filesystem::equivalent(machine.at(from), target, error)) {
        return {};
    }
    const std::filesystem::path source = std::filesystem::canonical(machine.at(from), error);
    std::filesystem::remove(temporary, error);
    std::filesystem::create_hard_link(source, temporary, error);
    if (error) {
        NL_TRY(const Bytes program, io::read_file(machine.at(from), kKeptProgramBytesMax));
        return io::write_file_atomic(target, program, 0755);
    }
    std::filesystem::rename(temporary, target, error);
    if (error) {
        return fail(ErrorCode::Internal, "cannot write {}: {}", target, error.message());
    }
    return io::sync_directory(target.substr(0, target.rfind('/')));
}

}  // namespace

bool is_other_program_installed(const Machine& machine) {
    if (machine.is_packaged() || !io::exists(machine.at(kLocalProgram))) {
        return false;
    }
    return io::read_file(machine.at(kLocalProgram), kKeptProgramBytesMax).value_or("") !=
           io::read_file("/proc/self/exe", kKeptProgramBytesMax).value_or("");
}

bool has_unconfirmed_program(const Machine& machine) {
    // An upgrade that failed before it replaced the program has left only a copy of that.
    return machine.has(kProgramSetAside) &&
           io::read_file(machine.at(kProgramSetAside), kKeptProgramBytesMax).value_or("") !=
               io::read_file(machine.at(kLocalProgram), kKeptProgramBytesMax).value_or("");
}

Result<void> set_program_aside(const Machine& machine) {
    if (has_unconfirmed_program(machine)) {
        return {};
    }
    NL_TRY_VOID(machine.create_directory(kKeptPrograms));
    return copy_program(machine, kLocalProgram, kProgramSetAside);
}

Result<void> confirm_upgrade(const Machine& machine) {
    if (!has_unconfirmed_program(machine)) {
        return {};
    }
    NL_TRY_VOID(copy_program(machine, kProgramSetAside, kPreviousProgram));
    machine.report("Kept the previous program as {}", machine.at(kPreviousProgram));
    return io::remove_file(machine.at(kProgramSetAside));
}

Result<void> restore_program_set_aside(const Machine& machine) {
    NL_TRY_VOID(copy_program(machine, kProgramSetAside, kLocalProgram));
    return io::remove_file(machine.at(kProgramSetAside));
}

Result<void> install_previous_program(const Machine& machine) {
    NL_TRY_VOID(copy_program(machine, kPreviousProgram, kLocalProgram));
    machine.report("Replaced {} with the previous program", machine.at(kLocalProgram));
    return {};
}

Result<void> remove_kept_programs(const Machine& machine) {
    for (const char* path : {kProgramSetAside, kPreviousProgram, kKeptPrograms}) {
        NL_TRY_VOID(machine.remove(path));
    }
    return {};
}

}  // namespace nl::install
