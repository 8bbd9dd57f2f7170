#include "cli/context.h"

#include "base/check.h"
#include "base/shell_quote.h"
#include "cli/output/response_shape.h"
#include "cli/output/template.h"
#include "cli/requests/connection.h"
#include "cli/requests/local_agent.h"

#include <algorithm>
#include <utility>

namespace nl::cli {

namespace {

bool variable_on(const Environment& environment, const std::string& name) {
    const auto value = environment.variable(name);
    if (!value || value->empty()) {
        return false;
    }
    return parse_bool(*value).value_or(true);
}

bool has_flag(const Command& command, std::string_view name) {
    const auto is_name = [&](const FlagSpec& spec) { return spec.name == name; };
    return std::ranges::any_of(command.flags, is_name) ||
           std::ranges::any_of(general_flags(command.family), is_name);
}

ColorMode color_mode(
    const Environment& environment, const Command& command, const FlagValues& flags, bool terminal
) {
    const bool http = command.family == Family::Http;
    if (http && flags.on("no-color")) {
        return ColorMode::Off;
    }
    if (http && flags.on("force-color")) {
        return ColorMode::On;
    }
    if (variable_on(environment, "NOMAD_CLI_NO_COLOR") ||
        !environment.variable("NO_COLOR").value_or("").empty()) {
        return ColorMode::Off;
    }
    if (variable_on(environment, "NOMAD_CLI_FORCE_COLOR")) {
        return ColorMode::On;
    }
    return terminal && environment.variable("TERM").value_or("") != "dumb" ? ColorMode::On
                                                                           : ColorMode::Off;
}

}  // namespace

Context::Context(
    const Environment& environment,
    const Registry& registry,
    const Command& command,
    ParsedLine line,
    std::string program
)
    : environment_(&environment),
      registry_(&registry),
      command_(&command),
      line_(std::move(line)),
      program_(std::move(program)),
      ui_(environment,
          color_mode(environment, command, line_.flags, environment.out_is_terminal),
          color_mode(environment, command, line_.flags, environment.err_is_terminal)) {}

std::string Context::argument(std::size_t index) const {
    return index < line_.arguments.size() ? line_.arguments[index] : std::string();
}

Query Context::query(FlagNames names) const {
    Query out;
    for (const auto& [flag, name] : names) {
        const FlagKind kind = flags().kind(flag);
        if (kind == FlagKind::Bool && on(flag)) {
            out.emplace_back(name, "true");
        } else if (kind == FlagKind::Integer && flags().given(flag)) {
            out.emplace_back(name, std::to_string(flags().integer(flag)));
        } else if (kind == FlagKind::Text && !text(flag).empty()) {
            out.emplace_back(name, text(flag));
        }
    }
    return out;
}

void Context::set_given(Value::Map& body, FlagNames names) const {
    for (const auto& [flag, field] : names) {
        if (flags().given(flag)) {
            body.insert_or_assign(std::string(field), text(flag));
        }
    }
}

std::function<std::string(Doc)> Context::id_cell() const {
    return [length = id_length()](Doc id) { return short_id(id.text(), length); };
}

IdLength Context::id_length() const {
    return has_flag(*command_, "verbose") && on("verbose") ? IdLength::Full : IdLength::Short;
}

int Context::run() {
    const Result<int> outcome = command_->run(*this);
    for (const std::string& warning : std::exchange(last_warnings_, {})) {
        ui_.warn(warning);
    }
    return exit_code(outcome);
}

int Context::exit_code(const Result<int>& outcome) const {
    if (!outcome && !outcome.error().message.empty()) {
        ui_.error(outcome.error().message);
    }
    if (!outcome && outcome.error().code == ErrorCode::PermissionDenied &&
        command_->family == Family::Http && !submits_here(*this)) {
        if (const auto hint = local_token_hint(env(), connection_of(*this)); !hint.empty()) {
            ui_.error(hint);
        }
    }
    return outcome.value_or(1);
}

Result<Api*> Context::api() {
    if (api_ == nullptr) {
        NL_TRY(api_, open_api());
    }
    return api_.get();
}

Result<std::unique_ptr<Api>> Context::open_api() const {
    const auto [options, settings] = connection_of(*this);
    // Said even where the address is plain HTTP: whoever names a certificate expects it to count.
    for (const auto& [path, setting] :
         {std::pair(options.ca_cert, "-ca-cert or NOMAD_CACERT"),
          std::pair(options.ca_path, "-ca-path or NOMAD_CAPATH"),
          std::pair(options.client_cert, "-client-cert or NOMAD_CLIENT_CERT"),
          std::pair(options.client_key, "-client-key or NOMAD_CLIENT_KEY")}) {
        if (!path.empty() && !environment_->file_exists(path)) {
            return failure(
                "Error initializing client: {} (set by {}) does not exist", path, setting
            );
        }
    }
    NL_TRY_OR(auto http, environment_->connect_http(options), "Error initializing client");
    return std::make_unique<Api>(std::move(http), settings, ReadRetries{environment_});
}

Result<io::BatchQueueClient*> Context::batch_queue() {
    if (batch_queue_ != nullptr) {
        return batch_queue_.get();
    }
    io::BatchQueueClient::Options options;
    if (command_->family == Family::BatchQueue) {
        options.address = text("addr");
        const bool tls = options.address.starts_with("https://") || !text("ca-cert").empty() ||
                         !text("cert").empty();
        if (tls) {
            options.tls = io::TlsOptions{
                .ca_file = text("ca-cert"),
                .cert_file = text("cert"),
                .key_file = text("key"),
                .require_client_certificate = false,
                .expected_name = std::string(io::BatchQueueClient::kExpectedName)
            };
        }
    }
    NL_TRY_OR(batch_queue_, environment_->connect_batch_queue(std::move(options)), "Error");
    return batch_queue_.get();
}

int Context::usage_error(std::string_view sentence) const {
    ui_.error(sentence);
    const std::string& path = command_->help_path.empty() ? command_->path : command_->help_path;
    ui_.error(fmt::format("For additional help try '{} {} -help'", program_, path));
    return command_->usage_exit();
}

std::string Context::time(WallTime time) const {
    return local_time(time, environment_->utc_offset_seconds(time));
}

std::string Context::ago(Doc value) const {
    const WallTime time = read_time(value);
    return time.is_zero() ? std::string() : time_distance(time, environment_->now());
}

bool Context::wants_object() const {
    return (has_flag(*command_, "json") && on("json")) ||
           (has_flag(*command_, "t") && !text("t").empty());
}

Result<void> Context::check_one_form() const {
    if (has_flag(*command_, "json") && on("json") && has_flag(*command_, "t") &&
        !text("t").empty()) {
        return failure("Both json and template formatting are not allowed");
    }
    return {};
}

Result<int> Context::print_object(const Value& value, std::string_view shape) const {
    NL_TRY_VOID(check_one_form());
    const std::string form = has_flag(*command_, "t") ? text("t") : std::string();
    if (form.empty()) {
        ui_.line(shaped_json(shaped(value, shape), shape));
        return 0;
    }
    NL_TRY_OR(
        const std::string text,
        expand_template(form, shaped_for_template(value, shape)),
        "Error formatting the data using the template"
    );
    ui_.line(text);
    return 0;
}

void Context::tell_next_page(const std::string& token) const {
    if (token.empty()) {
        return;
    }
    std::string command = program_ + " " + command_->path;
    const std::vector<std::string>& words = line_.flag_words;
    const auto add = [&command](const std::string& word) { command += " " + shell_word(word); };
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (is_flag_word(words[i], "page-token")) {
            i += words[i].find('=') == std::string::npos ? 1U : 0U;
        } else {
            add(words[i]);
        }
    }
    // Flags stand before the arguments.
    add(line_.arguments.empty() ? "-page-token" : "-page-token=" + token);
    if (line_.arguments.empty()) {
        add(token);
    }
    if (std::ranges::any_of(line_.arguments, [](const auto& word) { return word.starts_with('-'); })) {
        add("--");
    }
    std::ranges::for_each(line_.arguments, add);
    line("\nResults have been paginated. To get the next page run:\n\n{}", command);
}

std::optional<int> Context::declined(std::string_view question, std::string_view cancelled) const {
    ui_.raw(fmt::format("{} [y/N] ", question));
    const auto answer = environment_->read_line();
    if (!answer) {
        error(
            "Failed to parse answer: EOF{}",
            has_flag(*command_, "yes") ? " (use -yes to skip the prompt)" : ""
        );
        return 1;
    }
    if (answer->empty() || (*answer)[0] == 'n' || (*answer)[0] == 'N') {
        ui_.line(cancelled);
        return 0;
    }
    if (*answer == "y") {
        return std::nullopt;
    }
    if (answer->size() > 1 && ((*answer)[0] == 'y' || (*answer)[0] == 'Y')) {
        ui_.line("For confirmation, an exact ‘y’ is required.");
        return 0;
    }
    ui_.line("No confirmation detected. For confirmation, an exact 'y' is required.");
    return 1;
}

Result<Context> Context::routed(
    std::string_view path, const std::vector<std::string>& words, const Environment* environment
) const {
    const Command* command = registry_->find(path);
    NL_ASSERT(command != nullptr);
    NL_TRY(
        ParsedLine line,
        parse_flags(command->flags + general_flags(command->family), words, FlagOrder::First)
    );
    return Context(
        environment != nullptr ? *environment : *environment_,
        *registry_,
        *command,
        std::move(line),
        program_
    );
}

std::vector<std::string> Context::general_words() const {
    std::vector<std::string> words;
    for (const FlagSpec& spec : general_flags(Family::Http)) {
        if (flags().given(spec.name)) {
            words.push_back(
                spec.kind == FlagKind::Bool ? fmt::format("-{}={}", spec.name, on(spec.name))
                                            : fmt::format("-{}={}", spec.name, text(spec.name))
            );
        }
    }
    return words;
}

}  // namespace nl::cli
