#pragma once
// The sentences of the job file's reference, in a form that is easy to edit:
//
//     # BLOCK [PAGE]           begins a block; PAGE of the manual tells more
//     > TEXT                   what it does
//         CODE                 a line of its smallest example, indented by four spaces
//     KEY: TEXT                what a key means
//     KEY = DEFAULT: TEXT      the same, where the default cannot be computed
//     ! TEXT                   what goes wrong
//
// `tools/manual` writes docs/job-file.md anew; tests/e2e/manual fails for a key without a line and
// for a line without a key. Not part of the module's interface.

#include <string_view>

namespace nl::jobspec {

/// Of the file, the job and its groups.
std::string_view words_of_jobs();
/// Of tasks and services.
std::string_view words_of_tasks();

}  // namespace nl::jobspec
