#include "cli/everyday/forward.h"

#include "base/check.h"
#include "cli/usage/usage_errors.h"

namespace nl::cli {

std::vector<std::string> given_values(const Context& context, const FlagSpec& flag) {
    switch (flag.kind) {
        case FlagKind::Bool:
            return {context.on(flag.name) ? "true" : "false"};
        case FlagKind::Text:
            return {context.text(flag.name)};
        case FlagKind::Integer:
            return {std::to_string(context.flags().integer(flag.name))};
        case FlagKind::Duration:
            return {fmt::format("{}ns", context.flags().duration(flag.name).ns)};
        case FlagKind::List:
            return context.flags().list(flag.name);
    }
    NL_UNREACHABLE();
}

std::vector<FlagSpec> flags_of_command(const Registry& registry, std::string_view path) {
    const Command* command = registry.find(path);
    NL_ASSERT(command != nullptr);
    return command->flags;
}

std::vector<std::string> scope_flags(const Api& api) {
    std::vector<std::string> out;
    if (!api.settings().namespace_.empty()) {
        out.push_back("-namespace=" + api.settings().namespace_);
    }
    if (!api.settings().region.empty()) {
        out.push_back("-region=" + api.settings().region);
    }
    return out;
}

Result<Context> forwarded(
    const Context& context,
    std::string_view path,
    const std::vector<std::string>& flags,
    const std::vector<std::string>& arguments,
    const Environment* environment
) {
    std::vector<std::string> words = context.general_words();
    for (const FlagSpec& flag : flags_of_command(context.registry(), path)) {
        if (find_flag(context.command().flags, flag.name) == nullptr ||
            !context.flags().given(flag.name)) {
            continue;
        }
        for (const std::string& value : given_values(context, flag)) {
            words.push_back(fmt::format("-{}={}", flag.name, value));
        }
    }
    words.insert(words.end(), flags.begin(), flags.end());
    words.emplace_back("--");
    words.insert(words.end(), arguments.begin(), arguments.end());
    return context.routed(path, words, environment);
}

Result<int> run_forwarded(
    const Context& context,
    std::string_view path,
    const std::vector<std::string>& flags,
    const std::vector<std::string>& arguments
) {
    NL_TRY(Context other, forwarded(context, path, flags, arguments));
    return has_wrong_argument_count(other) ? report_argument_count(other) : other.run();
}

}  // namespace nl::cli
