#include "cli/output/page_link.h"

namespace nl::cli {
namespace {

/// Returns the value of NOMAD_CLI_SHOW_HINTS, or nullopt if it is unset or invalid.
std::optional<bool> show_hints_setting(const Context& context) {
    const std::string text = context.env().variable("NOMAD_CLI_SHOW_HINTS").value_or("");
    if (text.empty()) {
        return std::nullopt;
    }
    const auto wish = parse_bool(text);
    if (!wish) {
        context.ui().warn(
            fmt::format("Invalid value \"{}\" for NOMAD_CLI_SHOW_HINTS: use true or false", text)
        );
        return std::nullopt;
    }
    return *wish;
}

bool wanted(const Context& context, Api& api) {
    const std::optional<bool> own = show_hints_setting(context);
    if (own == false) {
        return false;
    }
    const Value agent = api.get_for_display({"agent", "self"});
    if (agent.is_null()) {
        return false;
    }
    const Doc shown = Doc(agent)["config"]["UI"]["ShowCLIHints"];
    return shown.is_null() || shown.flag() || own == true;
}

}  // namespace

std::string job_page(std::string_view job, std::string_view namespace_) {
    return fmt::format(
        "/jobs/{}@{}", percent_encode(job), namespace_.empty() ? "default" : namespace_
    );
}

bool show_page_link(Context& context, Api& api, std::string_view path, std::string_view what) {
    const std::string& address = api.settings().address;
    // A browser cannot open a Unix socket.
    if (!address.starts_with("http")) {
        return false;
    }
    const std::string url = fmt::format("{}/ui{}", address, path);
    if (context.on("ui")) {
        if (const auto opened = context.env().open_url(url); !opened) {
            context.ui().warn(fmt::format("Failed to open browser: {}", opened.error().message));
        }
    }
    if (!wanted(context, api)) {
        return false;
    }
    context.ui().warn(fmt::format("\n\n==> {} in the Web UI: {}", what, url));
    return true;
}

void show_page_link_above(
    Context& context, Api& api, std::string_view path, std::string_view what
) {
    if (show_page_link(context, api, path, what)) {
        context.ui().warn("");
    }
}

FlagSpec page_flag() {
    return bool_flag("ui", "Also open it in the web interface.");
}

}  // namespace nl::cli
