// The fuzz target for command lines, directives and formats.

#include "base/check.h"
#include "slurm/testing/transcript.h"

namespace nl::slurm {

void fuzz_command(std::string_view input) {
    std::ignore = testing::run_transcript(input);
    // What the commands print, they must read as the same value.
    if (const auto range = parse_array(input)) {
        const auto again = parse_array(format_array(*range));
        NL_ASSERT(again && again->indexes == range->indexes && again->limit == range->limit);
    }
    if (const auto limit = parse_time_limit(input)) {
        NL_ASSERT(parse_time_limit(short_duration(*limit)) == limit);
        NL_ASSERT(parse_time_limit(long_duration(*limit)) == limit);
    }
    if (const auto size = parse_memory(input)) {
        NL_ASSERT(parse_memory(format_memory(*size)) == size);
    }
}

}  // namespace nl::slurm
