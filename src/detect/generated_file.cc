#include "detect/generated_file.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::detect {
namespace {

template <class T>
using OptionField = std::pair<const char*, T DeployOptions::*>;

constexpr OptionField<std::string> kTextOptions[] = {
    {"name", &DeployOptions::name},
    {"health", &DeployOptions::health},
    {"schedule", &DeployOptions::schedule},
    {"command", &DeployOptions::command},
    {"dockerfile", &DeployOptions::dockerfile},
    {"static", &DeployOptions::static_root},
    {"domain", &DeployOptions::domain},
    {"kind", &DeployOptions::known_kind},
    {"compose-files", &DeployOptions::compose_checksum},
    {"checkout", &DeployOptions::directory_checksum},
    {"mounts-from", &DeployOptions::mounted_checkout},
    {"settings", &DeployOptions::setting_hashes},
    {"merge", &DeployOptions::merge_hashes},
    {"environment", &DeployOptions::environment},
};
constexpr OptionField<std::vector<std::string>> kListOptions[] = {
    {"host", &DeployOptions::hosts},
    {"volume", &DeployOptions::volumes},
    {"with", &DeployOptions::databases},
    {"build-arg", &DeployOptions::build_arguments},
    {"build-secret", &DeployOptions::build_secrets},
    {"mounted", &DeployOptions::known_volumes},
    {"f", &DeployOptions::compose_files},
    {"profile", &DeployOptions::profiles},
    {"env-file", &DeployOptions::env_files},
    {"image-volumes", &DeployOptions::image_volumes},
    {"read", &DeployOptions::read_env_files},
};
constexpr OptionField<bool> kFlagOptions[] = {
    {"compose", &DeployOptions::compose},
    {"spread", &DeployOptions::spread},
    {"start-first", &DeployOptions::starts_first},
    {"groups", &DeployOptions::separates_services},
    {"image", &DeployOptions::has_image},
    {"private-network", &DeployOptions::has_private_network},
    {"tcp-check", &DeployOptions::lacks_front_page},
};

std::string checksum_line(std::string_view text) {
    return fmt::format(
        "# Checksum {:08x}: `nomad-lite deploy` keeps this file up to date until you edit it.",
        crc32c(text)
    );
}

std::string argument_name(const std::string& argument) {
    return argument.substr(0, argument.find('='));
}

}  // namespace

std::string encode_options(const DeployOptions& options) {
    DeployOptions stored = options;
    for (std::string& argument : stored.build_arguments) {
        argument = is_public_assignment(argument) ? argument : argument_name(argument);
    }
    Value::Map out;
    for (const auto& [key, field] : kTextOptions) {
        if (!(stored.*field).empty()) {
            out[key] = stored.*field;
        }
    }
    for (const auto& [key, field] : kListOptions) {
        if (!(stored.*field).empty()) {
            out[key] = Value::List((stored.*field).begin(), (stored.*field).end());
        }
    }
    for (const auto& [key, field] : kFlagOptions) {
        if (stored.*field) {
            out[key] = true;
        }
    }
    if (stored.port) {
        out["port"] = *stored.port;
    }
    if (stored.release) {
        out["release"] = *stored.release;
    }
    if (stored.image_port > 0) {
        out["image-port"] = stored.image_port;
    }
    if (!stored.balancer_ports.empty()) {
        out["balancer-ports"] =
            Value::List(stored.balancer_ports.begin(), stored.balancer_ports.end());
    }
    return wire::write_json(out);
}

DeployOptions decode_options(std::string_view json) {
    const Value stored = wire::parse_json(json).value_or(Value());
    DeployOptions out;
    for (const auto& [key, field] : kTextOptions) {
        out.*field = text_at(stored, {key});
    }
    for (const auto& [key, field] : kListOptions) {
        out.*field = text_list_at(stored, {key});
    }
    for (const auto& [key, field] : kFlagOptions) {
        out.*field = flag_at(stored, {key});
    }
    if (value_at(stored, {"port"}) != nullptr) {
        out.port = int_at(stored, {"port"});
    }
    if (value_at(stored, {"release"}) != nullptr) {
        out.release = text_at(stored, {"release"});
    }
    out.image_port = int_at(stored, {"image-port"});
    for (const Value& port : list_at(stored, {"balancer-ports"})) {
        out.balancer_ports.push_back(port.as_int() == nullptr ? 0 : *port.as_int());
    }
    return out;
}

std::string with_generation_record(const std::string& text, const DeployOptions& options) {
    const std::string recorded =
        fmt::format("{}# Generated from {}\n", text, encode_options(options));
    return recorded + checksum_line(recorded) + "\n";
}

std::optional<GenerationRecord> read_generation_record(std::string_view text) {
    const std::string converted = strings::replace_all(text, "\r\n", "\n");
    const auto records = expr::all_captures(converted, R"(^# Generated from (\{.*\})$)");
    if (records.empty()) {
        return std::nullopt;
    }
    const std::string_view lines = strings::trim_right(converted, "\n");
    const std::size_t last = lines.rfind('\n') + 1;
    return GenerationRecord{
        decode_options(records.back()), lines.substr(last) != checksum_line(lines.substr(0, last))
    };
}

void set_build_argument(std::vector<std::string>& arguments, const std::string& argument) {
    const auto same = std::ranges::find(arguments, argument_name(argument), argument_name);
    if (same == arguments.end()) {
        arguments.push_back(argument);
    } else {
        *same = argument;
    }
}

void append_missing(std::vector<std::string>& list, const std::vector<std::string>& more) {
    for (const std::string& element : more) {
        if (std::ranges::count(list, element) == 0) {
            list.push_back(element);
        }
    }
}

}  // namespace nl::detect
