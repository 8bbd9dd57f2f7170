#include "cli/context.h"

namespace nl::cli {

namespace {

Result<int> print_version(Context& context) {
    context.line("Nomad v{}", agent::kNomadVersion);
    context.line("nomad-lite v{}", agent::kVersion);
    if (!context.env().revision.empty()) {
        context.line("Revision {}", context.env().revision);
    }
    if (!context.env().optimization_note.empty()) {
        context.line("{}", context.env().optimization_note);
    }
    return 0;
}

}  // namespace

void add_version_commands(Registry& registry) {
    registry.add("version", "Print the version", print_version)
        .usage("")
        .ignores_surplus_arguments()
        .help("Prints this program's version and the version of Nomad with which it is compatible.")
        .example("version")
        .family(Family::Local);
}

}  // namespace nl::cli
