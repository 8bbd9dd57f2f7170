#include "cli/submit/submitted_files.h"

#include "base/strings.h"
#include "cli/job/file_glob.h"
#include "cli/output/one_line.h"
#include "cli/submit/input_table.h"
#include "drivers/artifacts/extract.h"
#include "hcl/user_text.h"
#include "io/files.h"
#include "model/runs/item_row.h"
#include "model/runs/output.h"
#include "model/runs/stored_inputs.h"

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <set>

namespace nl::cli {
namespace {

/// The servers' limit on the allocations of a run.
constexpr std::size_t kInputLineBytesMax = 32U << 10;
constexpr std::size_t kSubmittedPathWidth = 200;

Result<std::vector<std::string>> read_collect_patterns(const Context& context) {
    std::vector<std::string> out;
    for (const std::string& given : context.flags().list("collect")) {
        NL_TRY_OR(const auto patterns, expand_glob_alternatives(given), "-collect \"{}\"", given);
        for (const std::string& pattern : patterns) {
            const std::string clean = strings::clean_path(pattern);
            if (clean.starts_with('/') || model::has_dot_component(clean)) {
                return failure(
                    "-collect \"{}\" must name files below the command's working directory, such "
                    "as 'out/*'",
                    given
                );
            }
            if (clean.contains('[')) {
                return failure("-collect \"{}\" cannot have a class: use *, ? or {{a,b}}", given);
            }
            out.push_back(clean);
        }
    }
    return out;
}

/// A command with -here changes the files themselves, so wildcards leave those of tools alone.
Result<std::vector<std::string>> glob_own_files(
    const Context& context, const std::string& directory, const std::string& pattern
) {
    std::set<std::string> hidden;
    std::set<std::string> virtualenvs;
    // A pattern of fixed depth, such as envs/*/bin/python, does not reach packages by accident.
    const bool is_recursive = pattern.contains("**");
    const auto may_enter = [&](const std::string& path) {
        const std::filesystem::path entry = std::filesystem::path(directory) / path;
        const bool is_hidden = entry.filename().native().starts_with('.');
        if (entry.filename() == ".git" || entry.filename() == kEditedResultsDirectory) {
            return false;
        }
        if ((is_recursive || is_hidden) && io::exists(entry / "pyvenv.cfg")) {
            // A shell's wildcards skip a hidden one too.
            if (!is_hidden) {
                virtualenvs.insert(path);
            }
            return false;
        }
        if (is_hidden) {
            hidden.insert(path);
        }
        return true;
    };
    NL_TRY(auto paths, glob_paths(directory, pattern, may_enter));
    if (!virtualenvs.empty()) {
        context.ui().warn(fmt::format(
            "A pattern with ** leaves out a virtualenv, such as {}. To include it, name it.",
            one_line(*virtualenvs.begin(), kSubmittedPathWidth)
        ));
    }
    for (const std::string& folder : hidden) {
        if (const auto first = std::ranges::lower_bound(paths, folder + "/");
            first != paths.end() && first->starts_with(folder + "/")) {
            context.ui().warn(fmt::format(
                "The pattern also matches files in hidden directories, such as {}.",
                one_line(*first, kSubmittedPathWidth)
            ));
            break;
        }
    }
    return paths;
}

Result<std::vector<std::string>> match_input_pattern(
    const Context& context, const std::string& directory, const std::string& pattern, InputMode mode
) {
    namespace fs = std::filesystem;
    std::error_code error;
    // A name such as "a[1].csv" means that file if it exists.
    if (!pattern.empty() && !pattern.contains('*') &&
        fs::exists(fs::path(directory) / pattern, error)) {
        return std::vector{strings::clean_path(pattern)};
    }
    NL_TRY_OR(
        auto paths,
        mode == InputMode::Here ? glob_own_files(context, directory, from_shell_glob(pattern))
                                : glob_paths(directory, from_shell_glob(pattern)),
        "-each \"{}\"",
        pattern
    );
    if (!pattern.contains(kEditedResultsDirectory)) {
        std::erase_if(paths, [](const std::string& path) {
            return std::ranges::count(strings::split(path, "/"), kEditedResultsDirectory) > 0;
        });
    }
    if (pattern.ends_with("**")) {
        // A directory would repeat the files in it.
        std::erase_if(paths, [&](const std::string& path) {
            return fs::is_directory(fs::path(directory) / path, error);
        });
    }
    if (pattern.empty() || paths.empty()) {
        return failure(
            "-each \"{}\" matches nothing in {}",
            strings::replace_all(pattern, "\r", "\\r"),
            directory
        );
    }
    return paths;
}

/// As with GNU parallel, a line keeps its spaces, and a repeated line runs again.
Result<std::vector<std::string>> read_input_lines(const Context& context, const std::string& file) {
    const std::string name = file == "-" ? "standard input" : file;
    NL_TRY_OR(std::string bytes, context.env().read_file(file), "-each-line");
    NL_TRY_OR(const std::string text, hcl::user_text(std::move(bytes), name), "-each-line");
    std::vector<std::string> out;
    for (const auto [i, bytes_of_line] :
         text | std::views::split(text.contains('\n') ? '\n' : '\r') | std::views::enumerate) {
        if (out.size() > model::kStoredInputsMax) {
            break;
        }
        const std::string_view line = strings::trim_right(std::string_view(bytes_of_line), "\r");
        if (line.size() > kInputLineBytesMax || line.contains('\0') || !strings::is_utf8(line)) {
            return failure(
                "line {} of {} must be UTF-8 text of at most {} bytes",
                i + 1,
                name,
                kInputLineBytesMax
            );
        }
        if (!strings::trim(line).empty()) {
            out.emplace_back(line);
        }
    }
    if (out.empty()) {
        return failure("{} has no inputs", name);
    }
    return out;
}

Result<std::vector<std::string>> check_input_values(const std::vector<std::string>& values) {
    for (const std::string& value : values) {
        if (value.empty() || value.size() > kInputLineBytesMax || !strings::is_utf8(value)) {
            return failure("-each-value takes UTF-8 text of 1 to {} bytes", kInputLineBytesMax);
        }
    }
    return values;
}

Result<void> read_input_rows(
    const Context& context, const FileSelection& selection, SubmittedFiles& files
) {
    const std::string file = files.source.file();
    NL_TRY(std::string bytes, context.env().read_file(file));
    NL_TRY(
        const InputTable table,
        read_input_table(
            std::move(bytes), file == "-" ? "standard input" : file, files.source.comments
        )
    );
    std::vector<std::string> warnings;
    if (!selection.words.empty()) {
        NL_TRY(warnings, check_column_names(table, selection.words, selection.outputs));
    }
    warnings.insert(warnings.begin(), table.warnings.begin(), table.warnings.end());
    for (const std::string& warning : warnings) {
        context.ui().warn(warning);
    }
    files.columns = table.header.values;
    for (const TableRow& row : table.rows) {
        if (files.inputs.emplace_back(model::join_row(row.values)).size() > kInputLineBytesMax) {
            return failure(
                "{}: line {} has more than {} bytes", table.name, row.line, kInputLineBytesMax
            );
        }
    }
    return {};
}

/// A virtualenv usually links to this machine's Python, and such a link cannot be uploaded.
void leave_out_virtualenvs(
    const Context& context, const std::string& directory, IgnoreRules& rules
) {
    for (const std::string& name :
         io::list_directory(directory).value_or(std::vector<std::string>())) {
        const std::string path = directory + "/" + name;
        if (rules.ignores(name) || !io::exists(path + "/pyvenv.cfg")) {
            continue;
        }
        const auto links_outside = [&](const std::string& program) {
            std::error_code error;
            const std::string target =
                std::filesystem::read_symlink(path + "/bin/" + program, error);
            const std::string link = name + "/bin/" + program;
            return !error && !rules.ignores(link) && !drivers::link_stays_inside(link, target);
        };
        if (std::ranges::any_of(
                io::list_directory(path + "/bin").value_or(std::vector<std::string>()),
                links_outside
            )) {
            rules.add_gitignore("/" + name, "");
            context.ui().warn(fmt::format(
                "Not uploaded, because it is a virtualenv that links to this machine's Python: {}",
                name
            ));
        }
    }
}

Result<std::vector<ProjectEntry>> list_uploaded_directory(
    const Context& context, const std::string& directory
) {
    NL_TRY(IgnoreRules rules, read_ignore_rules({directory + "/.dockerignore"}));
    leave_out_virtualenvs(context, directory, rules);
    rules.add_gitignore(kEditedResultsDirectory, "");
    NL_TRY_OR(ProjectListing listing, list_project_files(directory, "", rules), "-upload");
    for (const std::string& note : listing.notes) {
        context.ui().warn(note);
    }
    return std::move(listing.entries);
}

/// The command would return uploaded files as its own results. That would pass off the results of
/// an earlier run as new, and overwrite files that the user has edited in the meantime.
Result<void> leave_out_earlier_results(const Context& context, SubmittedFiles& files) {
    const auto is_result = [&](std::string_view path) {
        return std::ranges::any_of(files.collect, [&](const std::string& pattern) {
            return model::output_matches(pattern, path);
        });
    };
    if (const auto input = std::ranges::find_if(files.inputs, is_result);
        input != files.inputs.end() && files.source.flag == "each") {
        return failure(
            "-collect matches the input \"{}\", so every item would return it: write the results "
            "to a directory such as out, and collect only that",
            one_line(*input, kSubmittedPathWidth)
        );
    }
    std::string example;
    const std::size_t count = std::erase_if(*files.upload, [&](const ProjectEntry& entry) {
        const bool is_left_out =
            entry.kind != ProjectEntry::Kind::Directory && is_result(entry.path);
        example = is_left_out ? entry.path : example;
        return is_left_out;
    });
    if (count > 0) {
        context.ui().warn(fmt::format(
            "Not uploaded, because -collect matches them: {}{}",
            one_line(example, kSubmittedPathWidth),
            count > 1 ? fmt::format(" and {} more", count - 1) : ""
        ));
    }
    return {};
}

Result<void> check_inputs_are_uploaded(const SubmittedFiles& files) {
    std::set<std::string_view> uploaded;
    std::set<std::string_view> links;
    for (const ProjectEntry& entry : *files.upload) {
        (entry.kind == ProjectEntry::Kind::Link ? links : uploaded).insert(entry.path);
    }
    for (const std::string& input : files.inputs) {
        // An absolute path may be on a file system that the nodes share.
        bool is_there = input.starts_with('/') || uploaded.contains(input);
        for (std::filesystem::path at = input; !is_there && !at.empty(); at = at.parent_path()) {
            is_there = links.contains(at.native());
        }
        if (!is_there) {
            return failure(
                "the input \"{}\" is not among the uploaded files: upload a directory that "
                "contains it, or include it with !PATH in .dockerignore",
                one_line(input, kSubmittedPathWidth)
            );
        }
    }
    return {};
}

Result<std::vector<std::string>> match_inputs(
    const Context& context,
    const std::string& directory,
    const std::vector<std::string>& patterns,
    InputMode mode
) {
    std::vector<std::string> out;
    std::set<std::string> seen;
    for (const std::string& pattern : patterns) {
        const auto is_misplaced = [](std::string_view name) {
            return name.contains("**") && name != "**";
        };
        if (std::ranges::any_of(strings::split(pattern, "/"), is_misplaced)) {
            context.ui().warn(
                "Inside a name, ** matches no subdirectory. For those, write a pattern such as "
                "'**/*.csv'."
            );
        }
        NL_TRY(auto paths, match_input_pattern(context, directory, pattern, mode));
        for (std::string& path : paths) {
            if (!strings::is_utf8(path)) {
                return failure(
                    "the name of the input \"{}\" is not valid UTF-8: rename the file",
                    percent_encode(path)
                );
            }
            if (mode == InputMode::Uploaded && path.starts_with(directory + "/")) {
                path.erase(0, directory.size() + 1);
            }
            if (seen.insert(path).second) {
                out.push_back(std::move(path));
            }
        }
    }
    return out;
}

}  // namespace

InputSource input_source_of_flags(const Context& context) {
    for (const char* flag : {"each-row", "each-line"}) {
        if (context.flags().given(flag)) {
            return {flag, {context.text(flag)}, context.text("comments")};
        }
    }
    for (const char* flag : {"each-value", "each"}) {
        if (context.flags().given(flag)) {
            return {flag, context.flags().list(flag)};
        }
    }
    return {};
}

Result<FileSelection> file_selection_of_flags(const Context& context) {
    const bool uploads = context.flags().given("upload");
    FileSelection out{
        .source = input_source_of_flags(context),
        .mode = context.on("here") ? InputMode::Here
                : uploads          ? InputMode::Uploaded
                                   : InputMode::NamesOnly,
        .directory = uploads ? context.text("upload") : ".",
        .words = context.arguments(),
        .outputs = {context.text("stdout"), context.text("stderr")}
    };
    NL_TRY(out.collect, read_collect_patterns(context));
    return out;
}

Result<SubmittedFiles> read_inputs(const Context& context, const FileSelection& selection) {
    namespace fs = std::filesystem;
    const std::string& given = selection.directory;
    const InputSource& source = selection.source;
    std::error_code error;
    SubmittedFiles out{
        .source = source,
        .directory = fs::canonical(given, error).string(),
        .collect = selection.collect
    };
    if (error) {
        return failure("cannot read the directory \"{}\": {}", given, error.message());
    }
    if (!fs::is_directory(out.directory, error)) {
        return failure("-upload takes a directory, but \"{}\" is a file: use -upload .", given);
    }
    if (source.flag == "each-row") {
        NL_TRY_VOID_OR(read_input_rows(context, selection, out), "-each-row");
    } else if (source.flag == "each-line") {
        NL_TRY(out.inputs, read_input_lines(context, source.file()));
    } else if (source.flag == "each-value") {
        NL_TRY(out.inputs, check_input_values(source.values));
    } else {
        NL_TRY(out.inputs, match_inputs(context, out.directory, source.values, selection.mode));
    }
    // An isolated item has an allocation, an upload and results of its own.
    const bool is_here = selection.mode == InputMode::Here;
    if (const std::size_t limit = is_here ? model::kStoredInputsMax : model::kListedInputsMax;
        out.inputs.size() > limit) {
        return failure(
            "-{} has more than {} inputs, which is the limit of a job{}: submit them in parts",
            source.flag,
            limit,
            is_here ? "" : " without -here"
        );
    }
    return out;
}

Result<SubmittedFiles> select_submitted_files(
    const Context& context, const FileSelection& selection
) {
    NL_TRY(SubmittedFiles out, read_inputs(context, selection));
    const bool has_files = selection.source.flag == "each";
    if (selection.mode == InputMode::NamesOnly && has_files &&
        !out.inputs.front().starts_with('/')) {
        context.ui().warn(
            "The command gets only the names of the inputs. To send the files too, add -upload ."
        );
    }
    if (selection.mode != InputMode::Uploaded) {
        return out;
    }
    NL_TRY(out.upload, list_uploaded_directory(context, out.directory));
    NL_TRY_VOID(leave_out_earlier_results(context, out));
    if (has_files) {
        NL_TRY_VOID(check_inputs_are_uploaded(out));
    }
    return out;
}

}  // namespace nl::cli
