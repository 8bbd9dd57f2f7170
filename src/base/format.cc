#include "base/format.h"

#if FMT_VERSION / 10000 == 9
namespace fmt::detail {
template void vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
template appender write_escaped_string(appender, string_view);
template counting_iterator write_escaped_string(counting_iterator, string_view);
}  // namespace fmt::detail
#endif
