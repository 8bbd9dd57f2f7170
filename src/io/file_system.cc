#include "io/file_system.h"

#include <sys/stat.h>

namespace nl::io {

bool is_on_one_file_system(const std::string& path, const std::string& other) {
    struct stat first{};
    struct stat second{};
    return ::stat(path.c_str(), &first) == 0 && ::stat(other.c_str(), &second) == 0 &&
           first.st_dev == second.st_dev;
}

}  // namespace nl::io
