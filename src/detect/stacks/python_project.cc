#include "detect/stacks/python_project.h"

#include "base/letters.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"

#include <fmt/ranges.h>

#include <array>
#include <map>
#include <set>

namespace nl::detect {
namespace {

constexpr std::size_t kRequirementFilesMax = 20;
constexpr long kFirstListedPython = 7;

/// The first releases that support each Python from 3.7 to 3.13. Requirements files do not
/// list wheels, and these packages are common enough to show when the others were pinned.
constexpr std::pair<const char*, std::array<const char*, 7>> kFirstSupportingReleases[] = {
    {"aiohttp", {"3.3.2", "3.6.2", "3.7", "3.8", "3.8.2", "3.9", "3.10.5"}},
    {"asyncpg", {"0.17", "0.20", "0.22", "0.24", "0.27", "0.29", "0.30"}},
    {"cffi", {"1.11.5", "1.13", "1.14.3", "1.14.6", "1.15.1", "1.16", "1.17"}},
    {"django", {"1.11.17", "2.0", "2.2", "3.2", "4.1", "4.2", "5.1"}},
    {"flask", {"0", "0", "0", "1.1", "2.0", "2.3", "2.3"}},
    {"gevent", {"1.3.4", "1.5", "20.9", "21.8", "22.10", "23.9", "24.10"}},
    {"greenlet", {"0.4.14", "0.4.15", "0.4.17", "1.1", "1.1.3", "3.0", "3.1"}},
    {"gunicorn", {"0", "0", "0", "0", "0", "21", "21"}},
    {"httptools", {"0", "0.1", "0.1.2", "0.3", "0.5", "0.6.1", "0.6.2"}},
    {"jinja2", {"0", "0", "0", "2.11", "2.11", "2.11", "2.11"}},
    {"lxml", {"4.2.3", "4.4.2", "4.6", "4.6.3", "4.9.1", "4.9.3", "5.3"}},
    {"markupsafe", {"1.1", "1.1", "1.1", "1.1", "1.1", "1.1", "1.1"}},
    {"matplotlib", {"2.2.2", "3.1.2", "3.3.3", "3.5", "3.6", "3.7.3", "3.9.2"}},
    {"numpy", {"1.14.5", "1.17.3", "1.19.3", "1.21.2", "1.23.2", "1.26", "2.1"}},
    {"orjson", {"0", "0", "3.4", "3.6.2", "3.8", "3.9.5", "3.10.7"}},
    {"pandas", {"0.23.2", "0.25.2", "1.1.3", "1.3.4", "1.5", "2.1.1", "2.2.3"}},
    {"pillow", {"5.2", "6.2.1", "8.0", "8.3.2", "9.2", "10.0", "10.4"}},
    {"psycopg-binary", {"0", "0", "0", "0", "3.1.4", "3.1.12", "3.2.3"}},
    {"psycopg2", {"2.7.5", "2.8.4", "2.8.6", "2.9", "2.9.5", "2.9.9", "2.9.10"}},
    {"psycopg2-binary", {"2.7.5", "2.8.4", "2.8.6", "2.9.1", "2.9.5", "2.9.9", "2.9.10"}},
    {"pydantic", {"0", "1.1", "1.7", "1.9", "1.10", "1.10.17", "2.8"}},
    {"pyyaml", {"3.13", "3.13", "5.3", "6.0", "6.0", "6.0.1", "6.0.2"}},
    {"scikit-learn", {"0.19.2", "0.22", "0.24", "1.0.2", "1.1.3", "1.3.1", "1.5.2"}},
    {"scipy", {"1.1", "1.3.2", "1.5.4", "1.7.2", "1.9.2", "1.11.2", "1.14.1"}},
    {"six", {"0", "0", "0", "0", "0", "1.16", "1.16"}},
    {"sqlalchemy", {"0", "0", "0", "1.3", "1.3", "1.4", "2.0.31"}},
    {"typed-ast", {"1.1", "1.4", "1.4.1", "1.5", "1.5.5", "2", "2"}},
    {"typing-extensions", {"0", "0", "0", "0", "0", "4.6", "4.12"}},
    {"urllib3", {"0", "0", "0", "1.24", "1.24", "1.26.5", "1.26.5"}},
    {"uvloop", {"0.11", "0.14", "0.15", "0.16", "0.17", "0.18", "0.21"}},
    {"werkzeug", {"0", "0.15.5", "0.15.5", "1.0", "1.0", "1.0", "1.0"}},
};

/// From that release on, the package cannot be installed below Python 3.`minor`.
struct PythonFloor {
    const char* package;
    const char* release;
    long minor;
};
constexpr PythonFloor kPythonFloors[] = {
    {"asgiref", "3.5", 7},   {"asgiref", "3.8", 8},  {"asgiref", "3.9", 9},
    {"click", "8.1", 7},     {"click", "8.2", 10},   {"django", "4.0", 8},
    {"django", "5.0", 10},   {"django", "6.0", 12},  {"flask", "2.3", 8},
    {"flask", "3.1", 9},     {"jinja2", "3.1", 7},   {"markupsafe", "3.0", 9},
    {"numpy", "1.25", 9},    {"numpy", "2.1", 10},   {"numpy", "2.3", 11},
    {"pillow", "11.0", 9},   {"pillow", "12.0", 10}, {"requests", "2.28", 7},
    {"requests", "2.32", 8}, {"sqlparse", "0.5", 8}, {"urllib3", "2.3", 9},
};

std::string normalized_package(std::string_view name) {
    std::string out = lower_case(name);
    std::ranges::replace(out, '_', '-');
    std::ranges::replace(out, '.', '-');
    return out;
}

void add_package(PythonProject& project, std::string_view name, std::string_view version) {
    std::string& known = project.packages[normalized_package(name)];
    // A lock file may have an older release for each older Python.
    if (version_numbers(version) > version_numbers(known)) {
        known = version;
    }
}

/// Adds a requirement such as "psycopg[binary]==3.1.8; python_version > '3'".
void add_requirement(PythonProject& project, std::string_view line) {
    line = strings::trim(line.substr(0, line.find_first_of(";#")));
    const std::string_view name = line.substr(0, line.find_first_of(" \t[(<>=!~@"));
    const std::size_t pin = line.find("==");
    const std::string_view rest =
        pin == std::string_view::npos ? "" : strings::trim(line.substr(pin), "= ");
    const std::string_view version = rest.substr(0, rest.find_first_not_of("0123456789.*"));
    // "4.2.*" stands for the newest release of that series.
    const std::string newest = strings::replace_all(version, "*", "999");
    add_package(project, name, newest);
    if (name == "psycopg" && line.contains("binary")) {
        add_package(project, "psycopg-binary", newest);
    }
}

/// Returns the newest release that a requirement such as "django>=2.2,<3" allows; empty if it has
/// no upper bound.
std::string newest_allowed_release(std::string_view line) {
    constexpr long kAnyRelease = 999;
    line = line.substr(0, line.find_first_of(";#"));
    std::vector<long> numbers = version_numbers(expr::first_capture(line, R"(<\s*(\d[\d.]*))"));
    while (!numbers.empty() && numbers.back() == 0) {
        numbers.pop_back();
    }
    if (!numbers.empty()) {
        --numbers.back();
        return fmt::format("{}.{}", fmt::join(numbers, "."), kAnyRelease);
    }
    const std::string series = expr::first_capture(line, R"(~=\s*([\d.]+)\.\d)");
    return series.empty() ? expr::first_capture(line, R"(<=\s*(\d[\d.]*))")
                          : fmt::format("{}.{}", series, kAnyRelease);
}

void add_requirement_files(const SourceTree& tree, PythonProject& project) {
    std::vector<std::string> files{project.requirements};
    for (std::size_t i = 0; i < std::min(files.size(), kRequirementFilesMax); ++i) {
        const std::string text = tree.text(files[i]);
        for (const std::string& line : expr::all_captures(text, R"(^[ \t]*(\w.*))")) {
            add_requirement(project, line);
            if (const std::string newest = line.contains("==") ? "" : newest_allowed_release(line);
                !newest.empty()) {
                add_package(project, expr::first_capture(line, R"(\A([\w.-]+))"), newest);
            }
        }
        for (const std::string& file :
             expr::all_captures(text, R"(^(?:-r|--requirement)[ =]*([\w./-]+))")) {
            files.push_back(strings::clean_path(directory_of(files[i]) + file));
        }
    }
}

/// Adds a table of Poetry or Pipenv, whose values are constraints or tables with a `version`.
void add_package_table(PythonProject& project, const Value::Map& table) {
    for (const auto& [name, entry] : table) {
        const std::string constraint =
            first_nonempty({text_at(table, {name}), text_at(entry, {"version"})});
        const bool is_bare = !constraint.empty() && constraint[0] >= '0' && constraint[0] <= '9';
        const auto extras = text_list_at(entry, {"extras"});
        add_requirement(
            project,
            fmt::format(
                "{}{}{}{}",
                name,
                std::ranges::count(extras, "binary") > 0 ? "[binary]" : " ",
                is_bare ? "==" : "",
                constraint
            )
        );
    }
}

/// Returns the minor versions of Python for which each locked package has a wheel. Packages with a
/// wheel for all versions, or without any, are left out.
Map<std::set<long>> locked_wheel_versions(const Value& lock) {
    Map<std::set<long>> out;
    std::set<std::string> universal;
    for (const Value& package : list_at(lock, {"package"})) {
        const std::string name = text_at(package, {"name"});
        for (const Value::List* files :
             {&list_at(package, {"wheels"}),
              &list_at(package, {"files"}),
              &list_at(lock, {"metadata", "files", name})}) {
            for (const Value& file : *files) {
                const std::string wheel = text_at(file, {"url"}) + text_at(file, {"file"});
                const std::size_t tag = wheel.find("-cp3");
                if (wheel.contains("-none-") || wheel.contains("-abi3-")) {
                    universal.insert(name);
                } else if (tag != std::string::npos && wheel.contains("manylinux")) {
                    out[name].insert(std::strtol(wheel.substr(tag + 4, 2).c_str(), nullptr, 10));
                }
            }
        }
    }
    // Backports are installed only on old versions.
    std::erase_if(out, [&](const auto& entry) {
        return universal.contains(entry.first) || entry.first.starts_with("backports");
    });
    return out;
}

/// Estimates how many dependencies do not support Python 3.`minor`.
long unsupported_packages(
    const PythonProject& project, const Map<std::set<long>>& wheels, long minor
) {
    // A package that cannot be installed outweighs all that merely need a compiler.
    constexpr long kFloorWeight = 1000;
    long count = std::ranges::count_if(wheels, [&](const auto& entry) {
        return !entry.second.contains(minor);
    });
    for (const auto& [name, releases] : kFirstSupportingReleases) {
        const long column = std::min(minor - kFirstListedPython, std::ssize(releases) - 1);
        if (column >= 0 &&
            project.pins_before(name, releases.at(static_cast<std::size_t>(column)))) {
            ++count;
        }
    }
    for (const PythonFloor& floor : kPythonFloors) {
        if (minor < floor.minor && project.pins_before(floor.package, "99999") &&
            !project.pins_before(floor.package, floor.release)) {
            count += kFloorWeight;
        }
    }
    return count;
}

std::string requested_python(const SourceTree& tree, const PythonProject& project) {
    constexpr const char* kHeader = R"((?i)^#.*pip-compile with python (3\.\d+))";
    const bool has_requirements = !project.requirements.empty();
    return first_nonempty(
        // pyenv also accepts the name of an environment, which is not a version.
        {tree.find(".python-version", R"(^\s*((?:[a-z]+[-@]?)?\d\.\d[^#\s]*))"),
         tree.find("runtime.txt", R"((\d[\d.]*))"),
         pinned_tool_version(tree, {"python"}),
         text_at(project.pipfile, {"requires", "python_version"}),
         text_at(project.pipfile, {"requires", "python_full_version"}),
         text_at(project.pyproject, {"project", "requires-python"}),
         text_at(project.pyproject, {"tool", "poetry", "dependencies", "python"}),
         has_requirements ? ""
                          : tree.find(
                                tree.first_of({".readthedocs.yaml", ".readthedocs.yml"}),
                                R"(^ +python: *["']?(3\.\d+))"
                            ),
         tree.find(has_requirements ? project.requirements : "docs/requirements.txt", kHeader)}
    );
}

/// `listed` has the packages of the requirements file. Projects that have both often forget to
/// update the lock file.
std::vector<std::string> imported_but_not_locked(
    const PythonProject& project, const StringMap& listed, const Value& pipenv_lock
) {
    std::set<std::string> locked;
    for (const auto& [name, entry] : members_at(pipenv_lock, {"default"})) {
        locked.insert(normalized_package(name));
    }
    for (const Value& package : list_at(project.lock, {"package"})) {
        locked.insert(normalized_package(text_at(package, {"name"})));
    }
    std::vector<std::string> out;
    if (locked.empty()) {
        return out;
    }
    std::set<std::string> imported;
    for (const std::string& name :
         expr::all_captures(project.source, R"(^\s*(?:from|import) (\w+))")) {
        imported.insert(normalized_package(name));
    }
    for (const auto& [name, version] : listed) {
        if (imported.contains(name) && !locked.contains(name) && name != "setuptools") {
            const bool is_exact = !version.empty() && !version.contains("999");
            out.push_back(is_exact ? fmt::format("{}=={}", name, version) : name);
        }
    }
    return out;
}

/// `series` is the version that suits the pinned releases.
bool needs_python_2(const PythonProject& project, const std::string& series) {
    const auto lines = [&](std::string_view pattern) {
        return expr::all_captures(project.source, pattern).size();
    };
    // A project that was ported may still have a forgotten script.
    return version_numbers(series) <= std::vector<long>{3, 8} &&
           (project.pins_before("django", "1.8") ||
            project.uses({"mysql-python", "wsgiref", "functools32"}) ||
            lines(R"(^\s*(print ["']|except \w+, \w+:|reload\(sys\)))") >
                lines(R"((^\s*print\(|[ (]f["']))"));
}

}  // namespace

bool PythonProject::pins_before(std::string_view name, std::string_view version) const {
    const auto found = packages.find(name);
    if (found == packages.end() || found->second.empty()) {
        return false;
    }
    // "2" is the same release as "2.0".
    std::vector<long> pinned = version_numbers(found->second);
    const std::vector<long> limit = version_numbers(version);
    pinned.resize(limit.size());
    return pinned < limit;
}

std::string PythonProject::package_name() const {
    return strings::replace_all(
        normalized_package(first_nonempty(
            {text_at(pyproject, {"project", "name"}), text_at(pyproject, {"tool", "poetry", "name"})
            }
        )),
        "-",
        "_"
    );
}

Result<PythonProject> read_python_project(const SourceTree& tree) {
    PythonProject out;
    NL_TRY(out.pyproject, tree.toml("pyproject.toml"));
    NL_TRY(out.pipfile, tree.toml("Pipfile"));
    // The package manager explains a damaged lock file better.
    out.lock = tree.toml(tree.first_of({"uv.lock", "poetry.lock", "pdm.lock"})).value_or(Value());
    out.requirements = tree.first_of(
        {"requirements.txt",
         "requirements/production.txt",
         "requirements/prod.txt",
         "requirements/base.txt"}
    );
    if (!out.requirements.empty() ||
        !tree.first_of({"pyproject.toml", "Pipfile", "setup.py"}).empty()) {
        out.source = source_text(tree, "py");
    }
    add_requirement_files(tree, out);
    const Value pipenv_lock = tree.json("Pipfile.lock");
    out.unlocked = imported_but_not_locked(out, out.packages, pipenv_lock);
    for (const std::string& line : text_list_at(out.pyproject, {"project", "dependencies"})) {
        add_requirement(out, line);
    }
    for (const std::string& line : expr::all_captures(
             tree.find("setup.py", R"(install_requires\s*=\s*\[((?:[^\[\]]|\[[^\]]*\])*))"),
             R"(["']([^"']+)["'])"
         )) {
        add_requirement(out, line);
    }
    add_package_table(out, members_at(out.pyproject, {"tool", "poetry", "dependencies"}));
    add_package_table(out, members_at(out.pipfile, {"packages"}));
    add_package_table(out, members_at(pipenv_lock, {"default"}));
    for (const Value& package : list_at(out.lock, {"package"})) {
        add_package(out, text_at(package, {"name"}), text_at(package, {"version"}));
    }
    return out;
}

PythonVersion choose_python_version(
    const SourceTree& tree, const PythonProject& project, StackPlan& plan
) {
    const auto wheels = locked_wheel_versions(project.lock);
    const auto unsupported = [&](const std::string& series) {
        const std::vector<long> numbers = version_numbers(series);
        return numbers.size() < 2 ? 0 : unsupported_packages(project, wheels, numbers[1]);
    };
    std::vector<std::string> candidates{
        "3.13", "3.12", "3.11", "3.10", "3.9", "3.14", "3.8", "3.7", "3.6"
    };
    std::ranges::stable_sort(candidates, {}, unsupported);
    const std::string requested = requested_python(tree, project);
    const std::string series = requested.empty() && needs_python_2(project, candidates.front())
                                   ? "2.7"
                                   : choose_runtime_version(requested, candidates, plan);
    if (requested.empty() && version_numbers(series) <= std::vector<long>{3, 8}) {
        plan.notes.push_back(fmt::format(
            "The pinned dependencies need Python {}, which gets no security updates. Update them, "
            "or name another version in .python-version.",
            series
        ));
    }
    return {series, unsupported(series) > 0, unsupported("3.13") > 0};
}

}  // namespace nl::detect
