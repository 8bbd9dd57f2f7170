#pragma once
// What a compose file says and a job file cannot, in sentences with their place.

#include "compose/reading/node.h"

#include <fmt/format.h>

#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace nl::compose {

/// A file of a project.
struct Source {
    /// In messages.
    std::string name;
    /// What its relative paths are relative to; "" for the working directory.
    std::string folder;
};

class Notes {
public:
    template <class... Args>
    void add(Place place, fmt::format_string<Args...> format, Args&&... args) {
        keep(place, fmt::format(format, std::forward<Args>(args)...));
    }

    /// "file:line: sentence" in the order of the files, then those of no place. Each once.
    std::vector<std::string> lines(const std::vector<Source>& sources) const;

private:
    void keep(Place place, std::string text);

    struct Note {
        Place place;
        std::string text;
    };
    std::vector<Note> notes_;
    std::set<std::tuple<std::uint32_t, std::uint32_t, std::string>> known_;
};

/// "file:line: ", "" for no place.
std::string shown(const std::vector<Source>& sources, Place place);

}  // namespace nl::compose
