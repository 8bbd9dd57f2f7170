#pragma once
// Lets the reader of a task's log read it again after a lost connection, without repeating a byte.

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string_view>
#include <utility>

namespace nl::model {

class LogPosition {
public:
    /// Takes a frame of `size` bytes that ends at the offset `end` of the file at `path`. Returns
    /// how many of its first bytes an earlier frame has had.
    std::size_t advance(std::string_view path, std::int64_t end, std::size_t size) {
        const std::string_view suffix = path.substr(path.rfind('.') + 1);
        std::int64_t file = 0;
        if (size == 0 || std::from_chars(suffix.begin(), suffix.end(), file).ec != std::errc()) {
            return 0;
        }
        const auto whole = static_cast<std::int64_t>(size);
        const std::int64_t known = file == last_.first  ? last_.second - (end - whole)
                                   : file < last_.first ? whole
                                                        : 0;
        const std::int64_t repeated = is_replaying_ ? std::clamp<std::int64_t>(known, 0, whole) : 0;
        if (repeated < whole) {
            last_ = {file, end};
            is_replaying_ = false;
        }
        return static_cast<std::size_t>(repeated);
    }

    /// Call when the log is opened again.
    void expect_replay() { is_replaying_ = true; }
    bool is_known() const { return last_.first >= 0; }

private:
    /// The number of the latest file, and the offset in it.
    std::pair<std::int64_t, std::int64_t> last_{-1, 0};
    bool is_replaying_{};
};

}  // namespace nl::model
