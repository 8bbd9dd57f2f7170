#include "cli/install/machine_flags.h"

namespace nl::cli {

std::vector<FlagSpec> machine_flags() {
    FlagSpec package =
        bool_flag("package", "Indicates that a package script is running the command.");
    package.hidden = true;
    return {
        text_flag(
            "root",
            "Use this directory instead of /, for testing. You can also set NOMAD_LITE_ROOT."
        ),
        package
    };
}

Result<install::Machine> open_machine(const Context& context) {
    const Environment& env = context.env();
    const std::string root = context.text("root");
    return install::Machine::open({
        .root = root.empty() ? env.variable(install::kRootVariable).value_or("") : root,
        .by_package = context.on("package"),
        .sudo_user = env.variable("SUDO_USER").value_or(""),
        .report = [&context](std::string_view line) { context.ui().line(line); },
    });
}

}  // namespace nl::cli
