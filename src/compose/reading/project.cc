#include "compose/reading/project.h"

#include "base/letters.h"
#include "compose/environment.h"
#include "compose/reading/merge.h"
#include "compose/reading/yaml_adapter.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <span>

namespace nl::compose {
namespace {

/// A project with more files than this probably has an include cycle.
constexpr std::size_t kMaxFiles = 200;
constexpr std::size_t kMaxExtends = 50;

/// Normalizes a name as Compose does: lower case, with only the characters allowed in container
/// names.
std::string project_name(std::string_view text) {
    std::string out;
    for (const char c : lower_case(text)) {
        const bool is_word = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
        if (is_word || (!out.empty() && (c == '_' || c == '-'))) {
            out += c;
        }
    }
    return out;
}

class Loader {
public:
    Loader(const World& world, Notes& notes, Project& project)
        : world_(world), notes_(notes), project_(project) {}

    /// A file's YAML documents, before interpolation.
    struct Parsed {
        std::uint32_t file{};
        std::vector<Node> documents;
    };

    Result<Parsed> parse(const std::string& path, const std::string& directory) {
        if (project_.sources.size() >= kMaxFiles) {
            return fail(
                ErrorCode::InvalidArgument,
                "{}: the project has more than {} files; check for an include cycle",
                path,
                kMaxFiles
            );
        }
        const auto number = static_cast<std::uint32_t>(project_.sources.size());
        project_.sources.push_back({path == "-" ? "stdin" : path, directory});
        NL_TRY(const std::string text, read_text(world_, path));
        NL_TRY(std::vector<Node> documents, read_yaml(text, number, project_.sources[number].name));
        return Parsed{number, std::move(documents)};
    }

    /// Merges the documents into one tree and resolves `include` and `extends`.
    Result<Node> assemble(Parsed parsed, const Lookup& variables) {  // NOLINT(misc-no-recursion)
        Node root = map_node("", {parsed.file, 1});
        for (Node& document : parsed.documents) {
            if (document.kind == Node::Kind::Null) {
                continue;
            }
            if (document.kind != Node::Kind::Map) {
                return input_error(
                    {parsed.file, 1}, "not a compose file: expected a map with a \"services\" key"
                );
            }
            NL_TRY_VOID(prepare(document, variables));
            root = merged(std::move(root), document);
        }
        NL_TRY_VOID(include(root, variables));
        NL_TRY_VOID(extend_all(root, variables));
        return root;
    }

    template <class... Args>
    std::unexpected<Error> input_error(
        SourceLocation place, fmt::format_string<Args...> format, Args&&... args
    ) const {
        return fail(
            ErrorCode::InvalidArgument,
            "{}{}",
            format_location(project_.sources, place),
            fmt::format(format, std::forward<Args>(args)...)
        );
    }

private:
    Result<Node> read(  // NOLINT(misc-no-recursion): kMaxFiles
        const std::string& path,
        const std::string& directory,
        const Lookup& variables
    ) {
        NL_TRY(Parsed parsed, parse(path, directory));
        return assemble(std::move(parsed), variables);
    }

    Result<void> count_expansion(std::size_t bytes, SourceLocation place) {
        expanded_bytes_ += bytes;
        if (expanded_bytes_ > kMaxExpandedBytes) {
            return input_error(
                place,
                "variables and \"extends\" expand the project to more than {} MiB",
                kMaxExpandedBytes >> 20U
            );
        }
        return {};
    }

    Result<void> prepare(Node& document, const Lookup& variables) {
        for (Node& member : document.items) {
            if (!member.name.starts_with("x-")) {
                NL_TRY_VOID(fill_in(member, variables));
            }
        }
        if (Node* services = document.find("services")) {
            for (Node& service : services->items) {
                normalize_service(service);
                NL_TRY_VOID(take_from_caller(service.find("environment"), variables));
            }
        }
        if (Node* configs = document.find("configs")) {
            for (Node& config : configs->items) {
                const auto value =
                    record(config.text_at("environment"), variables(config.text_at("environment")));
                if (value && config.find("content") == nullptr) {
                    NL_TRY_VOID(count_expansion(value->size(), config.place));
                    config.items.push_back(text_node("content", *value, config.place));
                }
            }
        }
        return {};
    }

    std::optional<std::string> record(std::string_view name, std::optional<std::string> value) {
        if (value && !value->empty()) {
            project_.substitutions.emplace(name, *value);
        }
        return value;
    }

    /// A variable without a value inherits it from the caller's environment.
    Result<void> take_from_caller(Node* environment, const Lookup& variables) {
        for (Node& one :
             environment == nullptr ? std::span<Node>{} : std::span(environment->items)) {
            if (one.kind != Node::Kind::Null) {
                continue;
            }
            one.uses_variable = true;
            if (const auto value = variables(one.name)) {
                one.kind = Node::Kind::Text;
                one.text = *value;
                record(one.name, value);
                project_.interpolated_texts.insert(*value);
                NL_TRY_VOID(count_expansion(value->size(), one.place));
            }
        }
        return {};
    }

    Result<void> fill_in(  // NOLINT(misc-no-recursion): bounded by the reader
        Node& node,
        const Lookup& variables
    ) {
        if (node.text.find('$') != std::string::npos) {
            bool has_value = false;
            std::set<std::string> used;
            const auto recorded = [&](std::string_view name) {
                node.uses_variable = true;
                used.emplace(name);
                auto value = record(name, variables(name));
                if (value.value_or("").empty()) {
                    project_.valueless_variables.emplace(name);
                }
                has_value = has_value || !value.value_or("").empty();
                return value;
            };
            auto text = interpolate(node.text, recorded, [&](std::string_view name) {
                if (unset_.emplace(name).second) {
                    notes_.add(
                        node.place,
                        "the variable {} is not set, so an empty string is used; set it in .env or "
                        "in your shell",
                        name
                    );
                }
            });
            if (!text) {
                return input_error(node.place, "{}", text.error().message);
            }
            NL_TRY_VOID(count_expansion(text->size(), node.place));
            node.text = std::move(*text);
            // An entry of a list has no name, and is written as NAME=VALUE.
            project_.derivations[node.name.empty() ? node.text : node.name + "=" + node.text].merge(
                used
            );
            if (has_value) {
                project_.interpolated_texts.insert(node.text);
            }
        }
        for (Node& item : node.items) {
            NL_TRY_VOID(fill_in(item, variables));
        }
        return {};
    }

    /// Loads an included project's env files: those that it names, or else `.env` in its directory.
    Result<Lookup> variables_of(
        const Node& item,
        const std::string& here,
        const std::string& directory,
        const Lookup& outside
    ) {
        std::vector<std::string> paths;
        if (const Node* named = item.find("env_file")) {
            for (const Node& one : one_or_many(*named)) {
                // /dev/null is the conventional way to specify no env file.
                if (one.text != "/dev/null") {
                    paths.push_back(own_secrets_file(world_, joined_path(world_, here, one.text)));
                }
            }
        } else if (std::string usual =
                       own_secrets_file(world_, joined_path(world_, directory, ".env"));
                   world_.inspect(usual) == PathKind::File) {
            paths.push_back(std::move(usual));
        }
        return with_env_files(outside, paths, world_, notes_, project_.derivations);
    }

    static std::vector<Node> one_or_many(const Node& node) {
        return node.kind == Node::Kind::List ? node.items : std::vector<Node>{node};
    }

    Result<void> include(Node& root, const Lookup& outside) {  // NOLINT(misc-no-recursion)
        const Node* list = root.find("include");
        if (list == nullptr) {
            return {};
        }
        const std::string here = project_.sources[list->place.file].directory;
        Node whole = map_node("", root.place);
        for (const Node& item : list->items) {
            const Node* paths = item.kind == Node::Kind::Map ? item.find("path") : &item;
            const std::vector<Node> files =
                paths == nullptr ? std::vector<Node>{} : one_or_many(*paths);
            if (files.empty()) {
                return input_error(item.place, "include needs a path");
            }
            // The files form one project, based in the directory of the first.
            const std::string written = item.text_at("project_directory");
            const std::string directory =
                written.empty() ? parent_directory_of(joined_path(world_, here, files[0].text))
                                : joined_path(world_, here, written);
            NL_TRY(const Lookup variables, variables_of(item, here, directory, outside));
            for (const Node& file : files) {
                NL_TRY(
                    const Node one, read(joined_path(world_, here, file.text), directory, variables)
                );
                whole = merged(std::move(whole), one);
            }
        }
        root = merged(std::move(whole), root);
        return {};
    }

    using Services = std::map<std::string, Node*>;

    Result<void> extend_all(Node& root, const Lookup& variables) {  // NOLINT(misc-no-recursion)
        Node* services = root.find("services");
        if (services == nullptr || services->kind != Node::Kind::Map) {
            return {};
        }
        Services by_name;
        for (Node& service : services->items) {
            by_name.emplace(service.name, &service);
        }
        for (const Node& service : services->items) {
            NL_TRY_VOID(extend(by_name, std::string(service.name), variables, 0));
        }
        return {};
    }

    Result<void> extend(  // NOLINT(misc-no-recursion): kMaxFiles, kMaxExtends
        const Services& services,
        const std::string& name,
        const Lookup& variables,
        std::size_t steps
    ) {
        Node* service = services.contains(name) ? services.at(name) : nullptr;
        const Node* extends = service == nullptr ? nullptr : service->find("extends");
        if (extends == nullptr) {
            return {};
        }
        const SourceLocation place = extends->place;
        const bool is_text = extends->kind == Node::Kind::Text;
        const std::string other = is_text ? extends->text : extends->text_at("service");
        const std::string file = extends->text_at("file");
        if (steps > kMaxExtends || (file.empty() && other == name)) {
            return input_error(place, "service {} extends itself", name);
        }
        Node base;
        if (file.empty()) {
            NL_TRY_VOID(extend(services, other, variables, steps + 1));
            if (!services.contains(other)) {
                return input_error(place, "there is no service \"{}\" to extend", other);
            }
            base = *services.at(other);
        } else {
            const std::string path =
                joined_path(world_, project_.sources[place.file].directory, file);
            NL_TRY(const Node root, read(path, parent_directory_of(path), variables));
            const Node* theirs = root.find("services");
            const Node* found = theirs == nullptr ? nullptr : theirs->find(other);
            if (found == nullptr) {
                return input_error(place, "{} has no service \"{}\" to extend", path, other);
            }
            base = *found;
        }
        NL_TRY_VOID(count_expansion(weight_of(base), place));
        Node own = *service;
        std::erase_if(own.items, [](const Node& member) { return member.name == "extends"; });
        base.name = name;
        *service = merged(std::move(base), own);
        return {};
    }

    const World& world_;
    Notes& notes_;
    Project& project_;
    std::set<std::string, std::less<>> unset_;
    std::size_t expanded_bytes_{0};
};

/// The first version of the format had the services at the top.
bool is_first_version(const Node& root) {
    return !root.items.empty() && std::ranges::all_of(root.items, [](const Node& member) {
        return member.find("image") != nullptr || member.find("build") != nullptr;
    });
}

/// Uses Compose's precedence: the caller's name, then the name in the files, then the directory's.
std::string name_of(
    const Request& request,
    const std::vector<Loader::Parsed>& files,
    const Lookup& variables,
    const std::string& directory
) {
    std::string written;
    for (const Loader::Parsed& file : files) {
        for (const Node& document : file.documents) {
            const std::string name = document.text_at("name");
            written = name.empty() ? written : name;
        }
    }
    // Interpolation errors are reported later, when the entire file is processed.
    written = interpolate(written, variables, [](std::string_view) {}).value_or("");
    for (const std::string& name :
         {request.name,
          project_name(variables("COMPOSE_PROJECT_NAME").value_or("")),
          project_name(written),
          project_name(std::filesystem::path(directory).filename().generic_string())}) {
        if (!name.empty()) {
            return name;
        }
    }
    return "compose";
}

}  // namespace

std::string path_of(
    const Project& project, const World& world, SourceLocation place, std::string_view path
) {
    return joined_path(world, project.sources[place.file].directory, path);
}

Result<Project> load_project(const Request& request, const World& world, Notes& notes) {
    Project out;
    Loader loader(world, notes, out);
    NL_TRY(Settings settings, find_settings(request, world, notes));
    const std::string directory = parent_directory_of(settings.files.front());
    std::vector<Loader::Parsed> files;
    for (const std::string& file : settings.files) {
        NL_TRY(files.emplace_back(), loader.parse(file, directory));
    }
    out.name = name_of(request, files, settings.variables, absolute(world, directory));
    out.profiles = std::move(settings.profiles);
    out.derivations = std::move(settings.derivations);
    out.variables = [name = out.name,
                     all = std::move(settings.variables),
                     remembered = request.deploy ? request.deploy->remembered_variable
                                                 : Lookup()](std::string_view wanted) {
        auto value = wanted == "COMPOSE_PROJECT_NAME" ? std::optional(name) : all(wanted);
        return value || !remembered ? value : remembered(wanted);
    };
    out.root = map_node("", {});
    for (Loader::Parsed& file : files) {
        NL_TRY(const Node one, loader.assemble(std::move(file), out.variables));
        out.root = merged(std::move(out.root), one);
    }
    const Node* services = out.root.find("services");
    if (services == nullptr || services->kind != Node::Kind::Map || services->items.empty()) {
        const bool first = is_first_version(out.root);
        return loader.input_error(
            {0, 1},
            "{}",
            first ? "Compose file format version 1 is not supported: add \"services:\" above the "
                    "services and indent them"
                  : "the compose file defines no services"
        );
    }
    out.services = ServiceIndex(*services);
    return out;
}

}  // namespace nl::compose
