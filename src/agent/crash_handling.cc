#include "agent/crash_handling.h"

#include "agent/agent_main.h"
#include "base/contain.h"
#include "base/fault_injection.h"
#include "io/crash_record.h"
#include "io/log.h"
#include "telemetry/registry.h"

#include <cstdlib>

namespace nl::agent {
namespace {

void report_contained_failure(
    std::string_view scope, std::string_view message, std::span<const std::uintptr_t> backtrace
) {
    io::log_error(
        "agent",
        "internal error in {}, please report this bug: {}; revision {}, backtrace: {}",
        scope,
        message,
        revision(),
        io::format_backtrace(backtrace)
    );
    telemetry::registry()
        .counter("nomad.runtime.contained_failures", {{"scope", std::string(scope)}})
        .add();
}

}  // namespace

Result<void> set_up_crash_handling(const std::string& data_dir) {
    const char* fatal = std::getenv("NOMAD_LITE_ABORT_ON_INTERNAL_ERROR");
    const bool aborts = fatal != nullptr && std::string_view(fatal) == "1";
    set_contained_failure_handler(aborts ? nullptr : report_contained_failure);
    if (const char* fault = std::getenv("NOMAD_LITE_INJECT_FAULT")) {
        NL_TRY_VOID(inject_fault(fault));
        io::log_warn(
            "agent", "NOMAD_LITE_INJECT_FAULT is set to \"{}\"; use it only in tests", fault
        );
    }
    return io::record_crashes(data_dir, revision());
}

}  // namespace nl::agent
