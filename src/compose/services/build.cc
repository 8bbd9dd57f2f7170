#include "compose/services/build.h"

#include "base/shell_quote.h"
#include "compose/value_parsers.h"

#include <algorithm>
#include <array>

namespace nl::compose {
namespace {

bool is_remote(std::string_view context) {
    return context.contains("://") || context.starts_with("git@") ||
           context.starts_with("github.com/");
}

/// Maps a key of `build` to a flag of `docker build`.
struct Flag {
    const char* word;
    const char* flag;
};

constexpr std::array<Flag, 6> kTexts{{
    {"target", "--target"},
    {"network", "--network"},
    {"shm_size", "--shm-size"},
    {"isolation", "--isolation"},
    {"provenance", "--provenance"},
    {"sbom", "--sbom"},
}};
constexpr std::array<Flag, 2> kSwitches{{{"no_cache", "--no-cache"}, {"pull", "--pull"}}};
/// One flag for each item, or for each member as "name=value".
constexpr std::array<Flag, 12> kMany{{
    {"args", "--build-arg"},
    {"additional_contexts", "--build-context"},
    {"cache_from", "--cache-from"},
    {"cache_to", "--cache-to"},
    {"entitlements", "--allow"},
    {"extra_hosts", "--add-host"},
    {"labels", "--label"},
    {"no_cache_filter", "--no-cache-filter"},
    {"platforms", "--platform"},
    {"ssh", "--ssh"},
    {"tags", "-t"},
    {"ulimits", "--ulimit"},
}};

std::string one_of_many(const Node& one) {
    std::string value = one.text;
    if (one.find("soft") != nullptr) {
        value = fmt::format("{}:{}", one.text_at("soft"), one.text_at("hard"));
    }
    return one.name.empty()               ? value
           : one.kind == Node::Kind::Null ? one.name
                                          : fmt::format("{}={}", one.name, value);
}

/// Returns the value of the --secret flag for a build secret.
std::string secret_flag(const Draft& draft, const Node& used) {
    const std::string source = used.kind == Node::Kind::Text ? used.text : used.text_at("source");
    const std::string target = used.text_at("target");
    const Node* all = draft.project.root.find("secrets");
    const Node* defined = all == nullptr ? nullptr : all->find(source);
    const std::string variable = defined == nullptr ? "" : defined->text_at("environment");
    const std::string file = defined == nullptr ? "" : defined->text_at("file");
    return fmt::format(
        "id={}{}",
        target.empty() ? source : target,
        !variable.empty() ? ",env=" + variable
        : !file.empty()   ? ",src=" + draft.path(*defined, file)
                          : ""
    );
}

/// `is_run` means that `deploy` runs the build. It sets its own tags, and passes no environment
/// values that the file does not spell out.
Build build_of(const Draft& draft, const Node& build, bool is_run) {
    Build out;
    const auto add = [&](const char* flag, std::string value) {
        out.flags.insert(out.flags.end(), {flag, std::move(value)});
    };
    const std::string written = build.text_at("context").empty() ? "." : build.text_at("context");
    out.is_remote = is_remote(written);
    out.context = out.is_remote ? written : draft.path(build, written);
    out.context = out.context.empty() ? "." : out.context;
    const std::string file =
        build.text_at("dockerfile").empty() && is_run ? "Dockerfile" : build.text_at("dockerfile");
    const bool is_whole =
        file.empty() || file.starts_with('/') || out.context == "." || out.is_remote;
    out.dockerfile = is_whole ? file : out.context + "/" + file;
    out.inline_dockerfile = build.text_at("dockerfile_inline");
    for (const Flag& one : kTexts) {
        if (const std::string text = build.text_at(one.word); !text.empty()) {
            add(one.flag, text);
        }
    }
    for (const Flag& one : kSwitches) {
        if (is_true(build.find(one.word))) {
            out.flags.emplace_back(one.flag);
        }
    }
    for (const Flag& one : kMany) {
        const std::string_view word = one.word;
        const Node* many = is_run && word == "tags" ? nullptr : build.find(word);
        if (many != nullptr && many->kind == Node::Kind::Text) {
            add(one.flag, many->text);
        }
        for (const Node& item : many == nullptr ? std::vector<Node>{} : many->items) {
            if (!is_run || word != "args" || one_of_many(item).contains('=')) {
                add(one.flag, one_of_many(item));
            }
        }
    }
    const Node* secrets = build.find("secrets");
    for (const Node& secret : secrets == nullptr ? std::vector<Node>{} : secrets->items) {
        add("--secret", secret_flag(draft, secret));
    }
    if (is_true(build.find("privileged"))) {
        add("--allow", "security.insecure");
    }
    return out;
}

std::string command_for(const Draft& draft, const Node& node, const std::string& image) {
    const Build build = build_of(draft, node, false);
    std::string line = "docker build -t " + shell_word(image);
    if (!build.dockerfile.empty()) {
        line += " -f " + shell_word(build.dockerfile);
    }
    for (const std::string& word : build.flags) {
        line += " " + shell_word(word);
    }
    return line + " " + shell_word(build.context);
}

}  // namespace

std::string image_variable(Draft& draft, const Node& service) {
    const Node* node = service.find("build");
    // Another service may build the image that this one only names.
    const Node* builder = &service;
    for (const Node& other : draft.project.root.find("services")->items) {
        if (node == nullptr && !service.text_at("image").empty() &&
            other.text_at("image") == service.text_at("image")) {
            builder = &other;
            node = other.find("build");
        }
    }
    if (!draft.builds || node == nullptr) {
        return "";
    }
    std::string variable = "image_" + builder->name;
    std::ranges::replace(variable, '.', '_');
    if (std::ranges::count(*draft.builds, variable, &Build::variable) == 0) {
        Build& build = draft.builds->emplace_back(build_of(draft, *node, true));
        build.service = builder->name;
        build.variable = variable;
    }
    return variable;
}

std::string image_of(Draft& draft, const Node& service) {
    const Node* build = service.find("build");
    std::string image = service.text_at("image");
    if (build == nullptr) {
        return image;
    }
    if (image.empty()) {
        // An explicit tag avoids checking a registry for a newer image.
        image = fmt::format("{}-{}:local", draft.project.name, service.name);
    }
    if (const Node* text = build->find("dockerfile_inline")) {
        draft.note(
            *text, "{}: save the contents of dockerfile_inline as a Dockerfile first", service.name
        );
    }
    draft.note(
        *build,
        "{}: build its image first, either on the node or for a registry with docker push: {}",
        service.name,
        command_for(draft, *build, image)
    );
    return image;
}

}  // namespace nl::compose
