#include "cli/submit/output_files.h"

#include "base/strings.h"
#include "cli/submit/item_command.h"
#include "model/runs/item_row.h"
#include "model/runs/item_template.h"

#include <sys/stat.h>

#include <filesystem>
#include <map>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// Returns the same text for every name of a file, also through links and before it exists.
std::string identity_of_output(const std::string& directory, const std::string& name) {
    std::error_code error;
    const std::filesystem::path path = std::filesystem::absolute(directory, error) / name;
    const std::filesystem::path resolved = std::filesystem::weakly_canonical(path, error);
    struct stat file{};
    if (::stat((error ? path : resolved).c_str(), &file) == 0) {
        return fmt::format("{}:{}", file.st_dev, file.st_ino);
    }
    return error ? path.lexically_normal() : resolved;
}

/// Returns the columns whose whole values the command gets.
std::set<std::size_t> columns_in_command(
    const std::vector<std::string>& command, const SubmittedFiles& files
) {
    std::set<std::size_t> out;
    for (const std::string& word : with_appended_input(command, {.columns = files.columns})) {
        for (std::size_t at = word.find('{'); at != std::string::npos;
             at = word.find('{', at + 1)) {
            const auto mark = model::input_mark_at(word, at, files.columns);
            if (mark && mark->column && mark->form->mark == model::kPlaceholders.front().mark) {
                out.insert(*mark->column);
            }
        }
    }
    return out;
}

/// Splits off the home directory of a name that begins with ~/, which its quotes hid from the
/// shell.
Result<std::pair<std::string, std::string>> split_home(
    const Context& context, const char* flag, const std::string& name
) {
    if (name != "~" && !name.starts_with("~/")) {
        return std::pair(std::string(), name);
    }
    const std::string home = context.env().variable("HOME").value_or("");
    if (!home.starts_with('/') || !strings::is_utf8(home)) {
        return failure(
            "-{} begins with ~, but HOME is not an absolute path: write the whole path", flag
        );
    }
    return std::pair(home, name.substr(1));
}

class OutputNames {
public:
    OutputNames(const std::vector<std::string>& command, const SubmittedFiles& files)
        : files_(files), null_(identity_of_output("/", "/dev/null")) {
        for (const std::string& input :
             files.columns.empty() ? files.inputs : std::vector<std::string>()) {
            inputs_.emplace(identity_of_output(files.directory, input), input);
        }
        // A column that the command reads as a file must not be emptied either. One that only names
        // the output file is what the user has asked for.
        for (const std::size_t column : columns_in_command(command, files)) {
            for (const std::string& input : files.inputs) {
                const std::string value = model::split_row(input, files.columns.size()).at(column);
                inputs_.emplace(identity_of_output(files.directory, value), value);
            }
        }
        if (const std::string list = files.source.file(); !list.empty() && list != "-") {
            inputs_.emplace(identity_of_output(".", list), list);
        }
    }

    /// `name` is a template.
    Result<void> add_all(const char* flag, const std::string& name) {
        for (std::size_t item = 0; item < std::max<std::size_t>(files_.inputs.size(), 1); ++item) {
            const std::string_view input =
                files_.inputs.empty() ? "" : std::string_view(files_.inputs[item]);
            const model::ItemFacts facts{.input = input, .columns = files_.columns.size()};
            NL_TRY_VOID(add(flag, model::expand_template(name, facts), item));
        }
        return {};
    }

private:
    Result<void> add(const char* flag, const std::string& name, std::size_t item) {
        const std::string identity = identity_of_output(files_.directory, name);
        if (identity == null_) {
            return {};
        }
        std::error_code error;
        if (name.empty() || name.ends_with('/') ||
            std::filesystem::is_directory(std::filesystem::path(files_.directory) / name, error)) {
            return failure(
                "-{} needs the name of a file, such as 'logs/{{/.}}.txt', but \"{}\" is {}",
                flag,
                name,
                name.empty() ? "empty" : "a directory"
            );
        }
        if (const auto input = inputs_.find(identity); input != inputs_.end()) {
            return failure(
                "-{} would overwrite the input \"{}\": choose another name, such as "
                "'logs/{{/.}}.txt'",
                flag,
                input->second
            );
        }
        if (const std::size_t other = writers_.emplace(identity, item).first->second;
            other != item) {
            return failure(
                "with -{}, the items \"{}\" and \"{}\" would both write to \"{}\": put the input "
                "into the name, as in 'logs/{{}}.txt', and do not repeat an input",
                flag,
                files_.inputs.at(other),
                files_.inputs.at(item),
                name
            );
        }
        return {};
    }

    const SubmittedFiles& files_;
    const std::string null_;
    /// Both are by identity_of_output().
    std::map<std::string, std::string> inputs_;
    std::map<std::string, std::size_t> writers_;
};

}  // namespace

Result<ItemFiles> read_output_flags(const Context& context, const SubmittedFiles& files) {
    ItemFiles out;
    std::optional<OutputNames> names;
    for (const auto& [flag, text] :
         {std::pair("stdout", &out.out), std::pair("stderr", &out.err)}) {
        if (!context.flags().given(flag)) {
            continue;
        }
        const std::string given = context.text(flag);
        if (!strings::is_utf8(given)) {
            return failure("the name of -{} is not valid UTF-8", flag);
        }
        NL_TRY(const auto parts, split_home(context, flag, given));
        *text = model::literal_template(parts.first) +
                model::input_template(parts.second, files.columns);
        if (files.inputs.empty() && *text != model::literal_template(parts.first + parts.second)) {
            return failure(
                "-{} has a placeholder for an input, so it requires -each or -each-line", flag
            );
        }
        if (!names) {
            names.emplace(context.arguments(), files);
        }
        NL_TRY_VOID(names->add_all(flag, *text));
    }
    return out;
}

Result<void> check_output_files(
    const model::Submission& submission, const std::string& command, const SubmittedFiles& files
) {
    std::optional<OutputNames> names;
    for (const auto& [flag, name] :
         {std::pair("stdout", submission.stdout_file), std::pair("stderr", submission.stderr_file)
         }) {
        if (name.empty()) {
            continue;
        }
        // Only sbatch writes such names. The numbers belong to the positions in the first list.
        if (model::expand_template(name, {.item_number = 1}) != model::expand_template(name, {})) {
            return failure(
                "its output files are named after the numbers of its items, so one input would "
                "overwrite the file of another: submit the new inputs as another job"
            );
        }
        if (!names) {
            names.emplace(std::vector{command}, files);
        }
        NL_TRY_VOID(names->add_all(flag, name));
    }
    return {};
}

}  // namespace nl::cli
