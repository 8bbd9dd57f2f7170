#include "cli/common_flags.h"

namespace nl::cli {

std::vector<FlagSpec> object_flags() {
    return {
        bool_flag("json", "Print the object as JSON."),
        text_flag("t", "Print the object through a Go template, for example '{{.ID}}'."),
    };
}

FlagSpec verbose_flag() {
    return bool_flag("verbose", "Show whole ids.");
}

FlagSpec detach_flag() {
    return bool_flag("detach", "Return at once and print the evaluation's id.");
}

}  // namespace nl::cli
