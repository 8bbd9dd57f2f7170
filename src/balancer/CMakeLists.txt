find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_library(NL_NGHTTP2 nghttp2 REQUIRED)
find_library(NL_CRYPT crypt REQUIRED)

# Valid input can trip the debug assertions of Beast's parser (see io/CMakeLists.txt).
add_compile_definitions(BOOST_DISABLE_ASSERTS)

nl_module(balancer os
  DEPS base crypto routing io
  LIBS OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB ${NL_NGHTTP2} ${NL_CRYPT} Threads::Threads)
