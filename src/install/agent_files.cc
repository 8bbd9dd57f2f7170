#include "install/agent_files.h"

#include "base/value.h"
#include "io/files.h"
#include "wire/value_json.h"

namespace nl::install {

bool is_agent_process(int pid) {
    // A process that has exited keeps its name until it is reaped, but loses its command line.
    return io::read_file(fmt::format("/proc/{}/comm", pid)).value_or("").starts_with("nomad") &&
           !io::read_file(fmt::format("/proc/{}/cmdline", pid)).value_or("").empty();
}

std::optional<RunningAgent> running_agent(const std::string& data_dir) {
    const std::string path = data_dir + "/addresses.json";
    const Value file = wire::parse_json(io::read_file(path).value_or("")).value_or(Value());
    Value::Map fields = file.as_map() != nullptr ? *file.as_map() : Value::Map{};
    const std::int64_t* pid = fields["pid"].as_int();
    const std::string* http = fields["http"].as_string();
    if (pid == nullptr || !is_agent_process(static_cast<int>(*pid))) {
        return std::nullopt;
    }
    std::error_code error;
    return RunningAgent{
        .pid = static_cast<int>(*pid),
        .http_address = http != nullptr ? *http : "",
        .started = std::filesystem::last_write_time(path, error)
    };
}

std::string read_first_line(const std::string& path) {
    const std::string text = io::read_file(path).value_or("");
    return text.substr(0, text.find('\n'));
}

}  // namespace nl::install
