#include "cli/command.h"

#include "base/check.h"
#include "cli/context.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::cli {

namespace {

std::vector<FlagSpec> make_http_flags() {
    FlagSpec skip_verify = bool_flag(
        "tls-skip-verify", "Do not verify the server's certificate. Overrides NOMAD_SKIP_VERIFY."
    );
    skip_verify.alias = "insecure";
    return {
        text_flag("address", "The server's address. Defaults to NOMAD_ADDR, then to http://127.0.0.1:4646."),
        text_flag("region", "The region to query. Defaults to NOMAD_REGION, then to the agent's region."),
        text_flag("namespace", "The target namespace. Defaults to NOMAD_NAMESPACE, then to default."),
        text_flag("token", "The ACL token's secret. Overrides NOMAD_TOKEN."),
        text_flag("ca-cert", "The CA certificate file (PEM). Overrides NOMAD_CACERT."),
        text_flag("ca-path", "A directory of CA certificates. Overrides NOMAD_CAPATH."),
        text_flag("client-cert", "The client certificate (PEM). Overrides NOMAD_CLIENT_CERT."),
        text_flag("client-key", "The client's private key (PEM). Overrides NOMAD_CLIENT_KEY."),
        text_flag(
            "tls-server-name",
            "The name to expect in the server's certificate. Overrides NOMAD_TLS_SERVER_NAME."
        ),
        skip_verify,
        bool_flag("no-color", "Disable colored output. You can also set NOMAD_CLI_NO_COLOR or NO_COLOR."),
        bool_flag(
            "force-color",
            "Use colors even if the output is not a terminal. You can also set NOMAD_CLI_FORCE_COLOR."
        ),
    };
}

std::vector<FlagSpec> make_batch_queue_flags() {
    return {
        {.name = "addr",
         .kind = FlagKind::Text,
         .help = "The gRPC address of any server. The leader is discovered automatically.",
         .fallback = "http://127.0.0.1:50051",
         .alias = "a"},
        {.name = "output",
         .kind = FlagKind::Text,
         .help = "The output format: table or json.",
         .fallback = "table",
         .alias = "o"},
        text_flag("ca-cert", "The CA certificate (PEM)."),
        text_flag("cert", "The client certificate (PEM)."),
        text_flag("key", "The client's private key (PEM)."),
    };
}

}  // namespace

CommandBuilder& CommandBuilder::argument(std::string_view name) {
    command_->usage += fmt::format(" <{}>", name);
    return arguments(1, 1, fmt::format("one argument: <{}>", name));
}

CommandBuilder& CommandBuilder::usage(std::string_view usage) {
    command_->usage = usage;
    return *this;
}

CommandBuilder& CommandBuilder::arguments(
    std::size_t least, std::size_t most, std::string_view words
) {
    command_->arguments = {.least = least, .most = most, .words = std::string(words)};
    return *this;
}

CommandBuilder& CommandBuilder::ignores_surplus_arguments() {
    command_->arguments.surplus_ignored = true;
    return *this;
}

CommandBuilder& CommandBuilder::help(std::string_view paragraphs) {
    command_->help = paragraphs;
    return *this;
}

CommandBuilder& CommandBuilder::example(std::string_view words) {
    command_->examples.emplace_back(words);
    return *this;
}

CommandBuilder& CommandBuilder::flag(FlagSpec flag) {
    command_->flags.push_back(std::move(flag));
    return *this;
}

CommandBuilder& CommandBuilder::flags(const std::vector<FlagSpec>& flags) {
    command_->flags.insert(command_->flags.end(), flags.begin(), flags.end());
    return *this;
}

CommandBuilder& CommandBuilder::bool_flag(
    std::string_view name, std::string_view help, std::string_view fallback
) {
    return flag(cli::bool_flag(name, help, fallback));
}

CommandBuilder& CommandBuilder::text_flag(
    std::string_view name, std::string_view help, std::string_view fallback
) {
    return flag(cli::text_flag(name, help, fallback));
}

CommandBuilder& CommandBuilder::integer_flag(
    std::string_view name, std::string_view help, std::string_view fallback
) {
    return flag(cli::integer_flag(name, help, fallback));
}

CommandBuilder& CommandBuilder::duration_flag(
    std::string_view name, std::string_view help, std::string_view fallback
) {
    return flag(cli::duration_flag(name, help, fallback));
}

CommandBuilder& CommandBuilder::list_flag(std::string_view name, std::string_view help) {
    return flag(cli::list_flag(name, help));
}

CommandBuilder& CommandBuilder::family(Family family) {
    command_->family = family;
    return *this;
}

CommandBuilder& CommandBuilder::alias(std::string_view path) {
    command_->aliases.emplace_back(path);
    return *this;
}

CommandBuilder& CommandBuilder::hidden() {
    command_->hidden = true;
    return *this;
}

CommandBuilder& CommandBuilder::runs_a_program() {
    command_->runs_a_program = true;
    return *this;
}

CommandBuilder& CommandBuilder::has_plain_arguments() {
    command_->has_plain_arguments = true;
    return *this;
}

CommandBuilder& CommandBuilder::help_path(std::string_view path) {
    command_->help_path = path;
    return *this;
}

CommandBuilder& CommandBuilder::from_batch_queue() {
    command_->from_batch_queue = true;
    return *this;
}

CommandBuilder& CommandBuilder::misuse(int exit_code) {
    command_->misuse = exit_code;
    return *this;
}

CommandBuilder Registry::add(
    std::string_view path, std::string_view synopsis, CommandFunction run
) {
    NL_ASSERT(!path.empty());
    NL_ASSERT(!commands_.contains(path));
    Command& command = commands_[std::string(path)];
    command.path = path;
    command.synopsis = synopsis;
    command.run = std::move(run);
    return CommandBuilder(command);
}

CommandBuilder Registry::add(
    std::string_view path, std::string_view synopsis, ConnectedFunction run
) {
    return add(path, synopsis, [run = std::move(run)](Context& context) -> Result<int> {
        NL_TRY(const auto api, context.api());
        return run(context, *api);
    });
}

CommandBuilder Registry::add_batch_queue_form(
    std::string_view path, std::string_view synopsis, CommandFunction run
) {
    const auto found = commands_.find(path);
    NL_ASSERT(found != commands_.end());
    found->second.batch_queue_form = std::make_shared<Command>(Command{
        .path = std::string(path),
        .synopsis = std::string(synopsis),
        .run = std::move(run),
        .family = Family::BatchQueue,
    });
    return CommandBuilder(*found->second.batch_queue_form);
}

const Command* Registry::find(std::string_view path) const {
    if (const auto found = commands_.find(path); found != commands_.end()) {
        return &found->second;
    }
    for (const auto& [name, command] : commands_) {
        if (std::ranges::find(command.aliases, path) != command.aliases.end()) {
            return &command;
        }
    }
    return nullptr;
}

bool Registry::is_group(std::string_view path) const {
    const std::string prefix = std::string(path) + " ";
    const auto next = commands_.lower_bound(prefix);
    return next != commands_.end() && next->first.starts_with(prefix);
}

std::vector<std::string> Registry::next_words(std::string_view path) const {
    std::set<std::string> words;
    const std::string prefix = path.empty() ? "" : std::string(path) + " ";
    for (const auto& [name, command] : commands_) {
        if (command.hidden || !name.starts_with(prefix)) {
            continue;
        }
        const std::string_view rest = std::string_view(name).substr(prefix.size());
        words.emplace(rest.substr(0, rest.find(' ')));
    }
    return {words.begin(), words.end()};
}

const std::vector<FlagSpec>& general_flags(Family family) {
    static const std::vector<FlagSpec> http = make_http_flags();
    static const std::vector<FlagSpec> batch_queue = make_batch_queue_flags();
    static const std::vector<FlagSpec> none;
    switch (family) {
        case Family::Http:
            return http;
        case Family::BatchQueue:
            return batch_queue;
        case Family::Local:
            return none;
    }
    NL_UNREACHABLE();
}

}  // namespace nl::cli
