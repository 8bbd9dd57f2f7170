#include "cli/submit/output_files.h"

#include "base/strings.h"
#include "model/runs/item_template.h"

#include <sys/stat.h>

#include <filesystem>
#include <map>

namespace nl::cli {
namespace {

/// Returns the same text for every name of a file, also through links and before it exists.
std::string identity_of_output(const std::string& directory, const std::string& name) {
    const std::filesystem::path path = std::filesystem::path(directory) / name;
    std::error_code error;
    const std::filesystem::path resolved = std::filesystem::weakly_canonical(path, error);
    struct stat file{};
    if (::stat((error ? path : resolved).c_str(), &file) == 0) {
        return fmt::format("{}:{}", file.st_dev, file.st_ino);
    }
    return error ? path.lexically_normal() : resolved;
}

class OutputNames {
public:
    OutputNames(const Context& context, const SubmittedFiles& files)
        : files_(files), null_(identity_of_output("/", "/dev/null")) {
        for (const std::string& input : files.inputs) {
            inputs_.emplace(identity_of_output(files.directory, input), input);
        }
        if (const std::string list = context.text("each-line"); !list.empty() && list != "-") {
            inputs_.emplace(identity_of_output(files.directory, list), list);
        }
    }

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

private:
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
        *text = model::input_template(given);
        if (files.inputs.empty() && *text != model::literal_template(given)) {
            return failure(
                "-{} has a placeholder for an input, so it requires -each or -each-line", flag
            );
        }
        if (!names) {
            names.emplace(context, files);
        }
        for (std::size_t item = 0; item < std::max<std::size_t>(files.inputs.size(), 1); ++item) {
            const std::string_view input =
                files.inputs.empty() ? "" : std::string_view(files.inputs[item]);
            NL_TRY_VOID(names->add(flag, model::expand_template(*text, {.input = input}), item));
        }
    }
    return out;
}

}  // namespace nl::cli
