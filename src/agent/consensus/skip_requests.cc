#include "agent/consensus/skip_requests.h"

#include "base/strings.h"
#include "io/files.h"

#include <charconv>

namespace nl::agent {
namespace {

constexpr const char* kSkipRequestsFile = "/skip-entries";
constexpr std::string_view kForceSuffix = " force";

}  // namespace

std::optional<Index> skipped_by(BytesView data) {
    const auto command = decode<state::Command>(data);
    if (!command || command->type != SkipEntry::kType) {
        return {};
    }
    const auto skip = decode<SkipEntry>(command->body.bytes);
    return skip ? std::optional(skip->index) : std::nullopt;
}

// A request records what its server had applied. A leader proposes commands only after it has
// applied everything from earlier terms; SkipEntry is the one exception.
bool proves_applied(const raft::Entry& later, Index index, Term term) {
    return later.kind == raft::EntryKind::Command && (later.born >= index || later.term > term) &&
           !skipped_by(later.data);
}

Result<SkipRequests> read_skip_requests(const std::string& raft_directory) {
    SkipRequests requests;
    const std::string path = raft_directory + kSkipRequestsFile;
    if (raft_directory.empty() || !io::exists(path)) {
        return requests;
    }
    NL_TRY(const Bytes text, io::read_file(path));
    for (const std::string_view line : strings::split(text, "\n")) {
        if (line.empty()) {
            continue;
        }
        Index index;
        const char* const end = line.data() + line.size();
        const std::string_view rest(std::from_chars(line.data(), end, index.value).ptr, end);
        if (index == Index{0} || (!rest.empty() && rest != kForceSuffix)) {
            return fail(ErrorCode::Corruption, "{}: \"{}\" is not a log index", path, line);
        }
        requests[index] = {.force = !rest.empty()};
    }
    return requests;
}

Result<void> write_skip_requests(const std::string& raft_directory, const SkipRequests& requests) {
    if (raft_directory.empty()) {
        return {};
    }
    std::string text;
    for (const auto& [index, request] : requests) {
        text += fmt::format("{}{}\n", index, request.force ? kForceSuffix : "");
    }
    // The operator who writes it may be another user than the server that reads it.
    return io::write_file_atomic(raft_directory + kSkipRequestsFile, text, 0644);
}

}  // namespace nl::agent
