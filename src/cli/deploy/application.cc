#include "cli/deploy/application.h"

#include "agent/images/layer_files.h"
#include "base/letters.h"
#include "base/strings.h"
#include "cli/requests/json.h"
#include "cli/result.h"
#include "compose/words.h"
#include "io/files.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <vector>

namespace nl::cli {
namespace {

/// Where nothing says a port; the container is told it in PORT.
constexpr std::int64_t kUsualContainerPort = 8080;

std::string first_file_of(const std::string& folder, std::initializer_list<const char*> names) {
    const auto found = std::ranges::find_if(names, [&](const char* name) {
        return io::exists(folder + "/" + name);
    });
    return found == names.end() ? "" : *found;
}

std::string only_elf_program(const std::string& folder) {
    std::vector<std::string> found;
    for (const std::string& name : io::list_directory(folder).value_or(found)) {
        const std::string file = folder + "/" + name;
        if (!name.contains(".so") && ::access(file.c_str(), X_OK) == 0 &&
            agent::read_file_part(file, 0, 4).value_or("") == "\177ELF") {
            found.push_back(name);
        }
    }
    return found.size() == 1 ? compose::shell_word("./" + found.front()) : "";
}

/// "" if nothing says how the folder is run.
std::string command_of_folder(const std::string& folder) {
    const Bytes procfile = io::read_file(folder + "/Procfile").value_or("");
    for (const std::string_view line : strings::split(procfile, "\n")) {
        if (line.starts_with("web:")) {
            return std::string(strings::trim(line.substr(line.find(':') + 1)));
        }
    }
    const auto package = parse_json(io::read_file(folder + "/package.json").value_or(""));
    if (package && !Doc(*package)["scripts"]["start"].text().empty()) {
        return "npm start";
    }
    const std::string script = first_file_of(folder, {"app.py", "main.py", "server.js"});
    return script.empty()            ? only_elf_program(folder)
           : script.ends_with(".py") ? "python3 " + script
                                     : "node " + script;
}

/// The lines before CMD; "" for a program that names no dependencies.
std::string dockerfile_for_dependencies(const std::string& folder, const std::string& command) {
    const std::string named =
        command.starts_with("npm ") || command.starts_with("node ")
            ? first_file_of(folder, {"package.json"})
            : first_file_of(folder, {"requirements.txt", "pyproject.toml", "package.json"});
    if (named == "requirements.txt") {
        return "FROM python:3.13-slim\nWORKDIR /app\nCOPY requirements.txt .\n"
               "RUN pip install --no-cache-dir -r requirements.txt\nCOPY . .\n";
    }
    if (named == "pyproject.toml") {
        return "FROM python:3.13-slim\nWORKDIR /app\nCOPY . .\nRUN pip install --no-cache-dir .\n";
    }
    if (named == "package.json") {
        return fmt::format(
            "FROM node:22-slim\nWORKDIR /app\nCOPY package*.json ./\nRUN npm {}\nCOPY . .\n"
            "RUN npm run build --if-present\n",
            io::exists(folder + "/package-lock.json") ? "ci" : "install"
        );
    }
    return "";
}

Application container_application(std::string what, std::int64_t exposed, const Wishes& wishes) {
    Application out{Application::Kind::Container, std::move(what), wishes.command};
    if (wishes.schedule.empty()) {
        out.port = wishes.port.value_or(exposed > 0 ? exposed : kUsualContainerPort);
        out.port_source = !wishes.port && exposed > 0 ? "EXPOSE in the Dockerfile"
                                                      : "where it listens in the container";
    }
    out.description += out.port > 0 ? fmt::format(", port {}", out.port) : "";
    return out;
}

Result<Application> program_application(const std::string& folder, const Wishes& wishes) {
    const std::string command = wishes.command.empty() ? command_of_folder(folder) : wishes.command;
    if (command.empty()) {
        return failure(
            "cannot tell how to run this folder: no Dockerfile, compose file, index.html or "
            "program. Say it: nomad-lite deploy -command \"...\""
        );
    }
    const std::string what = fmt::format("A program ({})", command);
    const std::string steps = dockerfile_for_dependencies(folder, command);
    if (steps.empty()) {
        return Application{Application::Kind::Program, what, command};
    }
    Application out = container_application(what + " with dependencies", 0, wishes);
    out.command.clear();
    const bool is_plain = command.find_first_of(";&|()=\n") == std::string::npos;
    const Value::List words{"/bin/sh", "-c", is_plain ? "exec " + command : command};
    out.dockerfile = fmt::format("{}CMD {}\n", steps, write_json(words, JsonStyle::Compact));
    if (!io::exists(folder + "/.dockerignore")) {
        out.dockerignore = "node_modules\n.venv\nvenv\n**/__pycache__\n";
    }
    return out;
}

}  // namespace

std::string dockerfile_in(const std::string& folder) {
    return first_file_of(folder, {"Dockerfile", "Containerfile"});
}

bool has_compose_file(const std::string& folder) {
    const auto names = {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"};
    return !first_file_of(folder, names).empty();
}

std::int64_t exposed_port(std::string_view dockerfile) {
    const std::string joined =
        strings::replace_all(strings::replace_all(dockerfile, "\r", ""), "\\\n", " ");
    std::map<std::string, std::string> variables;
    std::int64_t port = 0;
    for (const std::string_view line : strings::split(joined, "\n")) {
        const auto words = compose::split_words(line).value_or(std::vector<std::string>());
        const std::string instruction = words.empty() ? "" : upper_case(words.front());
        port = instruction == "FROM" ? 0 : port;
        for (std::size_t i = 1; i < words.size(); ++i) {
            const auto halves = strings::split(words[i], "=", 2);
            if (instruction == "ENV" || instruction == "ARG") {
                // "ENV PORT 80" is the older form.
                const std::string value =
                    halves.size() == 2 ? std::string(halves[1]) : words.back();
                if (!value.contains('$') && (halves.size() == 2 || (i == 1 && words.size() == 3))) {
                    variables[std::string(halves[0])] = value;
                }
            } else if (instruction == "EXPOSE" && port == 0 && !words[i].ends_with("/udp")) {
                const auto parts = strings::split(
                    strings::trim(strings::split(words[i], "/").front(), "${}"), ":-"
                );
                const auto known = variables.find(std::string(parts.front()));
                const auto range =
                    compose::read_range(known == variables.end() ? parts.back() : known->second);
                port = range ? range->first : 0;
            }
        }
    }
    return port;
}

Result<Application> recognise_folder(const std::string& folder, const Wishes& wishes) {
    const bool says_how = !wishes.command.empty() || !wishes.schedule.empty();
    const std::string dockerfile = dockerfile_in(folder);
    if (wishes.compose && (says_how || !has_compose_file(folder))) {
        return failure(
            "-compose needs a compose file in the folder, and neither -command nor -schedule"
        );
    }
    if (!wishes.compose && !dockerfile.empty()) {
        NL_TRY(const Bytes text, io::read_file(folder + "/" + dockerfile));
        return container_application("A " + dockerfile, exposed_port(text), wishes);
    }
    if (!says_how && has_compose_file(folder)) {
        return Application{Application::Kind::Compose};
    }
    if (wishes.has_image) {
        return container_application("An image", 0, wishes);
    }
    // Beside a package.json, the index.html at the top is what the built one is made of.
    const std::string index =
        io::exists(folder + "/package.json")
            ? first_file_of(
                  folder, {"dist/index.html", "build/index.html", "index.html", "public/index.html"}
              )
            : first_file_of(
                  folder, {"index.html", "public/index.html", "dist/index.html", "build/index.html"}
              );
    if (says_how || index.empty()) {
        return program_application(folder, wishes);
    }
    return Application{
        .kind = Application::Kind::Site,
        .description = fmt::format("A static site ({})", index),
        .root = index.contains('/') ? index.substr(0, index.find('/')) : ""
    };
}

}  // namespace nl::cli
