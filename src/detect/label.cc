#include "detect/label.h"

#include "base/letters.h"
#include "base/strings.h"

namespace nl::detect {

std::string as_label(std::string_view text, std::size_t most) {
    std::string out;
    for (const char c : lower_case(text)) {
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) {
            out += c;
        } else if (!out.empty() && out.back() != '-') {
            out += '-';
        }
    }
    return std::string(strings::trim_right(std::string_view(out).substr(0, most), "-"));
}

}  // namespace nl::detect
